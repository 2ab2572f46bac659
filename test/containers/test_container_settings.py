"""The settings that make containers and sandboxes behave as in 0.2.0."""

import pytest
from container_lab import TOKEN, Node, busybox_layer, sh, until
from yr_sandbox import ConnectionConfig, NetworkPolicy, Sandbox

pytestmark = pytest.mark.long


def test_a_node_can_ignore_the_images_user_and_delete_idle_sandboxes(home, registry, request):
    settings = {"containers.default_user": "root", "containers.delete_idle_sandboxes": True}
    node = Node(home / "settings", "127.0.0.21", settings)
    request.addfinalizer(node.stop)
    image = registry.push("not-root", busybox_layer(), User="7:8")
    access = ConnectionConfig(server_address="127.0.0.21:8888", token=TOKEN, use_tls=False)
    options = {"runtime": "runc", "memory": 128, "network": NetworkPolicy.block(), "connection": access}
    with Sandbox(image, **options) as box:
        assert sh(box, "id -u") == "0\n"
    idle = Sandbox(image, idle_timeout=1, detached=True, **options)
    until(lambda: idle.id not in node.yr("list", "sandboxes", "-o", "json"))
    until(lambda: not any(node.data.glob("sandboxes/*")))
