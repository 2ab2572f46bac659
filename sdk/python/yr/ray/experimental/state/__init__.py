"""The former name of ``ray.util.state``, which verl uses."""
