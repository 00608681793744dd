"""One connection of the user 1234 to ETCD, while root gives and takes its role at ADMIN."""

import http.client
import json
import os
import subprocess

from keys import PREFIX, Message, as_nobody, b64, expect

connection = http.client.HTTPConnection(os.environ["ETCD"], timeout=100)
with as_nobody(1234):
    connection.connect()
connection.auto_open = 0


def ask(path: str, message: Message) -> Message:
    connection.request("POST", "/v3/" + path, json.dumps(message))
    answer: Message = json.load(connection.getresponse())
    return answer


def is_denied(path: str, message: Message) -> bool:
    return "permission denied" in str(ask(path, message))


def admin(verb: str) -> None:
    command = ["etcdctl", "--endpoints", os.environ["ADMIN"], "--command-timeout", "60s"]
    subprocess.run([*command, "user", verb, "uid=1234", "app"], check=True)


key = {"key": b64(PREFIX + "leader")}
for _ in range(3):
    expect("a put without the role", is_denied("kv/put", key), True)
    admin("grant-role")
    lease = {"ID": ask("lease/grant", {"TTL": 1000})["ID"]}
    expect("a put", ask("kv/put", {**key, "lease": lease["ID"]}).get("error"), None)
    expect("a renewal", ask("lease/keepalive", lease)["result"]["TTL"], "1000")
    admin("revoke-role")
    expect("a get afterwards", is_denied("kv/range", key), True)
    for call in "lease/keepalive", "lease/revoke":
        expect(f"{call} afterwards", is_denied(call, lease), True)
    expect(
        "the key stays until the lease ends",
        os.path.exists(os.environ["MNT"] + PREFIX + "leader"),
        True,
    )
