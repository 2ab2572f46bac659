"""The Django project of test_django_habits.py."""
