#!/usr/bin/env python3
"""Writes the files of a directory into an etcd 3.4 or later: DIRECTORY/a/b becomes the key /a/b, with the same content.

    examples/to-etcd.py /mnt/q [PREFIX]          PREFIX stands before each key, by default /

The etcd is that of etcdctl: ETCDCTL_ENDPOINTS (one address, by default http://127.0.0.1:2379), and with TLS ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY.
A user logs in by ETCDCTL_USER (NAME:PASSWORD), or by that and ETCDCTL_PASSWORD.
Only what differs is put; keys without a file stay. a/.value becomes the key /a, as from-etcd.py has it. Left out, and named: symbolic links. The exit status is
then 1.

If DIRECTORY is the root of a tree with etcd's keys on, each file gets the key that etcd's clients see there: @/foo becomes foo, and a/%%.env becomes /a/.env
(etcd_names.py, beside this file). Files without a key, like a/.env, are left out and named. Another PREFIX than / replaces the leading slash, if there is one.
"""
import base64
import json
import os
import ssl
import sys
import urllib.error
import urllib.request

sys.dont_write_bytecode = True
from etcd_names import VALUE, Names, key_of, keys_are_on

AT_ONCE = 100     # puts of one transaction: etcd takes 128
BYTES_AT_ONCE = 1 << 20


def text(data):
    return base64.b64encode(data).decode()


class Etcd:
    def __init__(self):
        endpoint = os.environ.get("ETCDCTL_ENDPOINTS", "http://127.0.0.1:2379").split(",")[0]
        self.url = endpoint if "://" in endpoint else "http://" + endpoint
        context = None
        if self.url.startswith("https:"):
            context = ssl.create_default_context(cafile=os.environ.get("ETCDCTL_CACERT"))
            if os.environ.get("ETCDCTL_CERT"):
                context.load_cert_chain(os.environ["ETCDCTL_CERT"], os.environ.get("ETCDCTL_KEY"))
        handlers = [urllib.request.ProxyHandler({})] + ([urllib.request.HTTPSHandler(context=context)] if context else [])
        self.opener = urllib.request.build_opener(*handlers)
        self.headers = {"Content-Type": "application/json"}
        name, _, password = os.environ.get("ETCDCTL_USER", "").partition(":")
        if name:
            login = {"name": name, "password": password or os.environ.get("ETCDCTL_PASSWORD", "")}
            self.headers["Authorization"] = self.ask("auth/authenticate", login)["token"]

    def ask(self, what, body):
        request = urllib.request.Request(f"{self.url}/v3/{what}", json.dumps(body).encode(), self.headers)
        try:
            with self.opener.open(request, timeout=60) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as e:
            sys.exit(f"to-etcd: the etcd at {self.url} refuses: {e.read().decode(errors='replace').strip() or e}")
        except OSError as e:
            sys.exit(f"to-etcd: no answer of the etcd at {self.url}: {e}")

    def get_all(self, prefix):
        end = bytearray(prefix)
        while end and end[-1] == 255:
            end.pop()
        if end:
            end[-1] += 1
        answer = self.ask("kv/range", {"key": text(prefix or b"\0"), "range_end": text(bytes(end) or b"\0")})
        return {base64.b64decode(kv["key"]): base64.b64decode(kv.get("value", "")) for kv in answer.get("kvs", [])}

    def put(self, puts):
        self.ask("kv/txn", {"success": [{"requestPut": {"key": text(k), "value": text(v)}} for k, v in puts]})


def fail(e: OSError) -> None:
    raise e


def key_for(names: Names, prefix: bytes, mapped: bool) -> bytes | None:
    if not mapped:
        return prefix + b"/".join(names[:-1] if names[-1] == VALUE and len(names) > 1 else names)
    key = key_of(names)
    return key if key is None or prefix == b"/" else prefix + key.removeprefix(b"/")


def find_files(directory: bytes, prefix: bytes) -> tuple[dict[bytes, bytes], int]:
    """The path of each key, and how many files are left out."""
    mapped, left = keys_are_on(directory), 0
    paths: dict[bytes, bytes] = {}
    for where, names, leaves in os.walk(directory, onerror=fail):
        if where == directory:
            names[:] = [name for name in names if name != b".quorum"]
            rules = (b".etcd-users", b".etcd-roles", b".etcd-auth")
            leaves = [name for name in leaves if not mapped or name not in rules]
        names.sort()
        for name in sorted(leaves) + [n for n in names if os.path.islink(os.path.join(where, n))]:
            path = os.path.join(where, name)
            key = key_for(tuple(os.path.relpath(path, directory).split(b"/")), prefix, mapped)
            if os.path.islink(path):
                why = "is a symbolic link"
            elif key is None:
                why = "has no key"
            elif key in paths:
                why = "would have the same key as another one"
            else:
                paths[key] = path
                continue
            print(f"to-etcd: left out, it {why}: {os.fsdecode(path)}", file=sys.stderr)
            left += 1
    return paths, left


def main():
    if len(sys.argv) not in (2, 3) or not os.path.isdir(sys.argv[1]):
        sys.exit(f"usage: {sys.argv[0]} DIRECTORY [PREFIX]")
    prefix = os.fsencode(sys.argv[2] if len(sys.argv) == 3 else "/")
    etcd = Etcd()
    paths, left = find_files(os.fsencode(sys.argv[1]), prefix)
    there = etcd.get_all(os.path.commonprefix([prefix, *paths]))
    puts, size = [], 0
    for key, path in paths.items():
        with open(path, "rb") as f:
            value = f.read()
        if there.get(key) == value:
            continue
        if puts and (len(puts) == AT_ONCE or size + len(value) > BYTES_AT_ONCE):
            etcd.put(puts)
            puts, size = [], 0
        puts.append((key, value))
        size += len(value)
    if puts:
        etcd.put(puts)
    print(f"{len(paths)} files of {sys.argv[1]} are keys of the etcd at {etcd.url}")
    sys.exit(left > 0)


try:
    main()
except OSError as error:
    sys.exit(f"to-etcd: stopped at {os.fsdecode(error.filename or '')}: {error.strerror}")
