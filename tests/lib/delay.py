#!/usr/bin/python3
"""delay.py MILLISECONDS LISTEN=TARGET... [FILE]: TCP connections to port LISTEN on loopback go on to port TARGET, each byte that much later.

A network between machines that are far apart, for kernels that cannot delay packets themselves; or one in which somebody listens: FILE gets all
that passes, and after each line of its input one byte is changed on its way. Prints "ready"; ends with its input.
"""
import asyncio
import socket
import sys
import time


class Tap:
    """What somebody in between does."""

    def __init__(self, path):
        self.out = path and open(path, "wb", buffering=0)
        self.changes = 0

    def listen(self):
        for _ in sys.stdin:
            self.changes += 1

    def passes(self, data):
        if self.out:
            self.out.write(data)
        if self.changes and len(data) > 64:  # a message, and no answer of the protocol itself
            self.changes -= 1
            return data[:-1] + bytes([data[-1] ^ 1])
        return data


async def carry(reader, writer, delay, tap):
    queue = asyncio.Queue()

    async def take():
        while True:
            try:
                data = await reader.read(65536)
            except OSError:  # a reset ends the connection, too, and the other side must learn of it
                data = b""
            await queue.put((time.monotonic() + delay, data))
            if not data:
                return

    task = asyncio.create_task(take())
    try:
        while True:
            due, data = await queue.get()
            await asyncio.sleep(max(0, due - time.monotonic()))
            if not data:
                break
            writer.write(tap.passes(data))
            await writer.drain()
    except OSError:
        pass
    finally:
        task.cancel()
        writer.close()


async def serve(listen, target, delay, tap):
    async def accepted(reader, writer):
        try:
            there_reader, there_writer = await asyncio.open_connection("127.0.0.1", target)
        except OSError:
            writer.close()
            return
        for w in (writer, there_writer):
            w.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.gather(carry(reader, there_writer, delay, tap), carry(there_reader, writer, delay, tap), return_exceptions=True)

    return await asyncio.start_server(accepted, "127.0.0.1", listen)


async def main():
    delay = float(sys.argv[1]) / 1000
    tap = Tap(None if "=" in sys.argv[-1] else sys.argv.pop())
    servers = [await serve(*map(int, pair.split("=")), delay, tap) for pair in sys.argv[2:]]
    print("ready", flush=True)
    await asyncio.get_running_loop().run_in_executor(None, tap.listen)
    for server in servers:
        server.close()


asyncio.run(main())
