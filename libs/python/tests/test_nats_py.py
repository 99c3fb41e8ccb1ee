"""What the package needs of nats-py beyond its documented API."""

import asyncio
import os
import socket

import pytest
from conftest import PATIENCE, accept

from kvorum import _connection

pytestmark = pytest.mark.usefixtures("patient_link")


def test_a_hung_connection_leaves_no_socket_or_task() -> None:
    async def ignore(_: object) -> None:
        pass

    async def main(listener: socket.socket) -> None:
        accepted = asyncio.get_running_loop().run_in_executor(None, accept, listener)
        own = _connection.Connection(_connection.Address(socket.AF_INET, listener.getsockname()))
        await own.open(f"127.0.0.1:{listener.getsockname()[1]}", {}, PATIENCE)
        assert own.socket.received > 0
        client = own.nats
        connection, _ = await accepted
        await client.subscribe("replies", cb=ignore)
        await client.publish("large", bytes(32 << 20))  # This is more than the buffers of the sockets take.
        await asyncio.sleep(0)  # The flusher of nats-py takes the message.
        assert client.pending_data_size == 0
        await client.publish("unsent")
        # A forked child has such a copy of the socket.
        with connection, socket.socket(fileno=os.dup(own.socket.fileno())):
            await own.close()
            received = 0
            while chunk := connection.recv(1 << 20):
                received += len(chunk)
        assert received < 32 << 20
        others = asyncio.all_tasks() - {asyncio.current_task()}
        assert all(task.cancelling() for task in others)

    with socket.create_server(("127.0.0.1", 0)) as listener, asyncio.Runner(loop_factory=_connection.Loop) as runner:
        runner.run(main(listener))
