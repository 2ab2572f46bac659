"""Implements ``yr.tasks`` and the workers of tasks.

The owner of a task is the master that runs its project's controller (workloads/tasks/controller).

Stored pickles refer to names in attempt, door, errors, exceptions, execution, origin, run, steps, task, values and
waits. ``yr._moved`` keeps those modules' names. Do not rename their classes, or the attributes of pickled instances.
"""
