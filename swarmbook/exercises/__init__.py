"""Exercises that check a learner's work on a lab cluster. Their notebooks are in `notebooks/exercises/`."""
