"""Calls in JSON to an etcd or a quorumfs, and random requests that suit both."""

import base64
import http.client
import json
import random
from typing import Any

Message = dict[str, Any]
ALL = {"key": "AA==", "range_end": "AA=="}
DIFFERS_BY_RIGHT = ("header", "create_revision", "mod_revision", "version", "TTL", "token")


def encoded(text: str) -> str:
    return base64.b64encode(text.encode("latin-1")).decode()


class Side:
    def __init__(self, url: str) -> None:
        self.url, self.root = url, ""

    def ask(self, token: str, path: str, request: Message) -> Message:
        """The answer, or the first one of a stream. That of a refusal has the field `error`."""
        connection = http.client.HTTPConnection(self.url.removeprefix("http://"), timeout=60)
        headers = {"Authorization": token} if token else {}
        connection.request("POST", f"/v3/{path}", json.dumps(request), headers)
        answer = json.loads(connection.getresponse().readline())
        connection.close()
        answer = answer.get("result", answer)
        refusal = answer.get("cancel_reason") or answer.get("message")
        return {"error": refusal} if refusal else dict(answer)

    def log_in(self, name: str, password: str) -> str:
        answer = self.ask("", "auth/authenticate", {"name": name, "password": password})
        return str(answer.get("token", ""))

    def do(self, path: str, **request: Any) -> Message:
        """As root. It must succeed."""
        answer = self.ask(self.root, path, request)
        if "error" in answer:
            self.root = self.log_in("root", "top")
            answer = self.ask(self.root, path, request)
        assert "error" not in answer, (self.url, path, request, answer)
        return answer

    def secure(self) -> None:
        self.do("auth/user/add", name="root", password="top")
        self.do("auth/user/grant", user="root", role="root")
        self.do("auth/enable")
        self.root = self.log_in("root", "top")


def essence(answer: Any) -> Any:
    """An answer without what may differ between two sides with the same content."""
    if isinstance(answer, list):
        return [essence(one) for one in answer]
    if not isinstance(answer, dict):
        return answer
    if "error" in answer:
        return "refused"
    for unordered in ("keys", "perm", "leases", "roles", "users"):
        answer.get(unordered, []).sort(key=lambda one: json.dumps(one, sort_keys=True))
    return {name: essence(one) for name, one in answer.items() if name not in DIFFERS_BY_RIGHT}


def is_sound(where: Message) -> bool:
    """Whether the range can have a key. etcd allows some others, and quorumfs denies them."""
    key, end = base64.b64decode(where["key"]), base64.b64decode(where["range_end"])
    return end in (b"", b"\0") or key < end


class Requests:
    """Few names and keys, so that they meet. Some are empty, have a NUL, or are in the wrong order."""

    USERS, ROLES = ("ann", "bob", "c:d e"), ("app", "ops", "x,y")
    PASSWORDS = ("a", "b", "", "a\0b", "p" * 72, "p" * 73)
    KEYS = ("", "\0", "/", "/a", "/a\0", "/a/", "/a/1", "/a0", "/l0/", "/l00", "/m", "b", "\xff")

    def __init__(self, chance: random.Random) -> None:
        self.chance, self.pick = chance, chance.choice

    def range(self) -> Message:
        end = self.pick(self.KEYS) if self.chance.random() < 0.6 else ""
        return {"key": encoded(self.pick(self.KEYS)), "range_end": encoded(end)}

    def of_root(self) -> tuple[str, Message]:
        user, role = self.pick(self.USERS), self.pick(self.ROLES)
        password = self.pick(self.PASSWORDS)
        permission = self.range() | {"permType": self.pick(("READ", "WRITE", "READWRITE"))}
        often: list[tuple[str, Message]] = [
            ("auth/user/add", {"name": user, "password": password}),
            ("auth/role/add", {"name": role}),
            ("auth/user/grant", {"user": user, "role": role}),
            ("auth/role/grant", {"name": role, "perm": permission}),
            ("auth/role/revoke", {"role": role} | self.range()),
        ]
        seldom: list[tuple[str, Message]] = [
            ("auth/user/changepw", {"name": user, "password": password}),
            ("auth/user/revoke", {"name": user, "role": role}),
            ("auth/user/delete", {"name": user}),
            ("auth/role/delete", {"role": role}),
        ]
        return self.pick(seldom if self.chance.random() < 0.1 else often)
