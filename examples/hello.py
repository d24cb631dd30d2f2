"""A client on a plain WebSocket: sends a message to its own user, and prints every frame.

Usage: python3 hello.py [http://HOST:PORT]
Requires the package `websockets`. For reconnects, see docs/protocol/tutorial.md.
"""

import asyncio
import json
import sys
import uuid
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import websockets


def get_token(url: str, action: str = "register") -> str:
    """Registers the user, or logs in if the account exists or registration is closed."""
    account = json.dumps({"user": "pat", "password": "correct horse"}).encode()
    request = Request(f"{url}/v1/{action}", account, {"Content-Type": "application/json"})
    try:
        with urlopen(request, timeout=15) as response:
            return json.load(response)["token"]
    except HTTPError as error:
        if action == "register" and error.code in (403, 409):
            return get_token(url, "login")
        sys.exit(f"{action} failed: {error.read().decode()}")


async def greet(url: str, token: str) -> None:
    # A retry uses the same `cid`, so the cluster stores the message only once.
    cid = uuid.uuid4().hex
    message = {"to": "u:pat", "cid": cid, "body": f"hello from Python ({cid[:6]})"}
    is_stored = is_received = False

    async with websockets.connect(url.replace("http", "ws", 1) + "/v1/socket") as socket:

        async def send(**frame: object) -> None:
            text = json.dumps(frame)
            print(">", text.replace(token, "..."))
            await socket.send(text)

        async for text in socket:
            print("<", text)
            frame = json.loads(text)
            if "n" in frame:
                # A real client stores the event before it acknowledges it.
                await send(op="ack", d={"n": frame["n"]})
            match frame:
                case {"ev": "hello"}:
                    await send(id="auth", op="auth", d={"token": token, "device": "python"})
                case {"re": "auth", "ok": _}:
                    await send(id="send", op="send", d=message)
                case {"re": "send", "ok": _}:
                    is_stored = True
                case {"re": "send", "err": {"retry": True} as error}:
                    await asyncio.sleep(error.get("retry_after_ms", 500) / 1000)
                    await send(id="send", op="send", d=message)
                case {"err": error}:
                    sys.exit(f"refused: {error}")
                case {"ev": "message", "d": {"body": body}} if body == message["body"]:
                    print("received:", body)
                    is_received = True
            # The reply and the event can arrive in either order.
            if is_stored and is_received:
                return
    sys.exit("the node closed the connection")


if __name__ == "__main__":
    node = sys.argv[1].rstrip("/") if len(sys.argv) > 1 else "http://127.0.0.1:8080"
    try:
        asyncio.run(greet(node, get_token(node)))
    except (OSError, ValueError) as failure:
        sys.exit(f"cannot reach {node}: {failure}. Start a cluster with `cargo run -- dev`")
