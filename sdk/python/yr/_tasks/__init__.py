"""Implements ``yr.tasks`` and the workers of tasks.

The owner of a task is the master that runs its project's controller (workloads/tasks/controller).

Stored pickles refer to names in attempt, door, errors, exceptions, execution, origin, run, steps, task, values and
waits. Do not rename those modules, their classes, or the attributes of pickled instances.
"""
