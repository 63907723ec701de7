"""The host calls its observers in order, and only those that listen."""

from gangsched.host.observer import Observer, Observers


class Hears(Observer):
    def __init__(self, name, heard):
        self.name, self.heard = name, heard

    def succeeded(self, pod):
        self.heard.append((self.name, pod))


def test_a_call_reaches_the_observers_of_that_moment_in_order():
    heard = []
    observers, first, last = Observers(), Hears("first", heard), Hears("last", heard)
    observers.append(Observer())
    observers.call(Observer.succeeded, 0)
    observers.append(last)
    observers.call(Observer.succeeded, 1)
    observers.prepend(first)
    observers.call(Observer.succeeded, 2)
    observers.remove(last)
    observers.call(Observer.succeeded, 3)
    observers.call(Observer.unneeded, 4)
    assert heard == [("last", 1), ("first", 2), ("last", 2), ("first", 3)]


def test_a_pod_that_its_jobs_success_stops_counts_as_succeeded_by_default():
    heard, observers = [], Observers()
    observers.append(Hears("only", heard))
    observers.call(Observer.stopped_by_success, 1)
    assert heard == [("only", 1)]
