"""An application with a web service, a durable task, a schedule and an actor. `yr deploy .` releases them together."""
