"""A frequent call goes only to the observers that override its method."""

from gangsched.host.observer import Observer, Observers


class HearsOfApplied(Observer):
    def applied(self, obj):
        pass


def test_a_call_goes_to_the_present_observers_that_override_it_in_their_order():
    observers, first, last = Observers(), HearsOfApplied(), HearsOfApplied()
    observers.append(Observer())
    assert observers.of(Observer.applied) == []
    observers.append(last)
    assert observers.of(Observer.applied) == [last]
    observers.prepend(first)
    assert observers.of(Observer.applied) == [first, last]
    observers.remove(last)
    assert observers.of(Observer.applied) == [first]
    assert observers.of(Observer.deleted) == []
    assert len(list(observers)) == 2
