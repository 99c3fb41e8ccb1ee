"""The examples of the README print what their comments say."""

import re
from pathlib import Path
from typing import Any

import pytest

import kvorum


def test_examples(kvorum_client: kvorum.Client, kvorum_url: str, capsys: pytest.CaptureFixture[str]) -> None:
    readme = (Path(__file__).parent.parent / "README.md").read_text()
    examples = re.findall(r"```python\n(.*?)```", readme, re.DOTALL)
    assert len(examples) > 5
    names: dict[str, Any] = {}
    for example in examples:
        names["kv"] = kvorum_client
        exec(example.replace("nats://127.0.0.1:4222", kvorum_url), names)
        assert capsys.readouterr().out.splitlines() == re.findall(r"print\(.*\)  # (.*)", example)
    kvorum_client.delete("/visits")
    names["test_visits"](kvorum_client)
