"""The rules that tell which copies of a set are complete, and which of them a volume can spare.

`rating.py` decides, from the evidence of `brick_survey.py`, `heal_sources.py` and
`stored_evidence.py`. `availability.py` and `removal.py` apply the rating. `entries.py` describes what
a brick holds of one file, for the modules that compare copies.
"""
