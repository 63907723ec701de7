from stories import STORIES

from gangsched import Engine

for story in STORIES:
    story.first_half().save("new.json.gz")
    for each in (Engine.load(f"stored/{story.__name__}.json.gz"), Engine.load("new.json.gz")):
        story.second_half(each)
