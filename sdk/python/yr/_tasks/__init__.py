"""Behind ``yr.tasks``, and the workers of tasks. Stored pickles name what is in task, run, attempt and values."""
