"""panel.py DASHBOARD N BEFORE AFTER: prints the title of the dashboard's Nth panel, and the value of
its first query. promtool evaluates it. BEFORE and AFTER are two scrapes, one minute apart: folders
with a file of metrics for each machine that has answered.
"""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path


def scrape(folder: str) -> dict[str, str]:
    samples = {}
    for file in Path(folder).iterdir():
        for name, labels, value in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? (\S+)$", file.read_text()):
            samples[f'{name}{{instance="{file.name}",{labels}}}'] = value
    return samples


def evaluate(query: str, before: dict[str, str], after: dict[str, str]) -> list[str]:
    """promtool prints a result only if it is not the expected one, so this expects none."""
    series = [
        {"series": name, "values": f"{before.get(name, '_')} {after.get(name, 'stale')}"}
        for name in before | after
    ]
    case = {"expr": query, "eval_time": "1m", "exp_samples": []}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [case]}
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"tests": [test]}, file)
        file.flush()
        done = subprocess.run(
            ["promtool", "test", "rules", file.name], capture_output=True, text=True
        )
    said = done.stdout + done.stderr
    values = re.findall(r"\} ([-+.\w]+)", said.partition("got:")[2])
    assert values or not done.returncode, said
    return [f"{float(value):g}" for value in values]


def main() -> None:
    dashboard, number, before, after = sys.argv[1:]
    panels = json.loads(Path(dashboard).read_text())["panels"]
    panels.sort(key=lambda panel: (panel["gridPos"]["y"], panel["gridPos"]["x"]))
    panel = panels[int(number) - 1]
    values = evaluate(panel["targets"][0]["expr"], scrape(before), scrape(after))
    print(f"{panel['title']}:", *values)


if __name__ == "__main__":
    main()
