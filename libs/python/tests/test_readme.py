"""The examples of the README print what their comments say."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import kvorum

EXAMPLES = re.findall(r"```python\n(.*?)```", (Path(__file__).parent.parent / "README.md").read_text(), re.DOTALL)


def test_the_first_examples_pass_strict_type_checks() -> None:
    command = [sys.executable, "-m", "mypy", "--strict", "--cache-dir", "/dev/null", "-c", "".join(EXAMPLES[:2])]
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    assert result.returncode == 0, result.stdout


def test_examples(kvorum_client: kvorum.Client, kvorum_url: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert len(EXAMPLES) > 5
    names: dict[str, Any] = {}
    for example in EXAMPLES:
        names["kv"] = kvorum_client
        exec(example.replace("nats://127.0.0.1:4222", kvorum_url), names)
        assert capsys.readouterr().out.splitlines() == re.findall(r"print\(.*\)  # (.*)", example)
    kvorum_client.delete("/visits")
    names["test_visits"](kvorum_client)
