"""A project of multinode, and the program that times its function's start."""

import time

from multinode import Multinode, get_deployed_function

mn = Multinode()


@mn.function()
def since(then):
    return 1000 * (time.time() - then)


if __name__ == "__main__":
    deployed = get_deployed_function("bench", "since")
    print([deployed.call_remote(time.time()) for _ in range(6)])
