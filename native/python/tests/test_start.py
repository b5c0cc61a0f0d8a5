"""What the package does without botocore and without its other modules equals what it does with them."""

import base64
import os
import pickle
import random

import botocore.session
import pytest
from seed import SEED

import openlake
from openlake import _aws_session
from openlake._settings import Options, open_session, resolve

# The first value of each is the usual one.
VARIABLES = {
    "AWS_ACCESS_KEY_ID": ["key", "", None],
    "AWS_SECRET_ACCESS_KEY": ["secret", "", None],
    "AWS_SESSION_TOKEN": ["session", "", None],
    "AWS_SECURITY_TOKEN": [None, "", "security"],
    "AWS_CREDENTIAL_EXPIRATION": [None, "", "2001-01-01T00:00:00Z", "2999-01-01T00:00:00Z"],
    "AWS_ENDPOINT_URL": ["https://127.0.0.1:1", "http://127.0.0.1:2"],
    "AWS_ENDPOINT_URL_S3": [None, "", "https://127.0.0.1:3"],
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": [None, "", "1", "false", "TRUE"],
    "AWS_REGION": [None, "", "eu-west-1"],
    "AWS_DEFAULT_REGION": ["eu-west-2", "", None],
    "AWS_MAX_ATTEMPTS": ["3", None, "", "0", " 4", "many", "1001"],
    "AWS_REQUEST_CHECKSUM_CALCULATION": [None, "", "WHEN_REQUIRED", "when_supported"],
    "AWS_CA_BUNDLE": ["first.pem", "", None, "missing.pem"],
    "REQUESTS_CA_BUNDLE": ["second.pem", None],
    "AWS_PROFILE": [None, "", "default", "other"],
    "AWS_DEFAULT_PROFILE": [None, "", "other"],
    "AWS_CONFIG_FILE": [None, "", "~/full/.aws/config", "$HOME/full/.aws/config", "broken"],
    "AWS_SHARED_CREDENTIALS_FILE": [None, "", "~/full/.aws/credentials"],
    "HOME": [".", "full"],
}
ARGUMENTS = {
    "endpoint_url": [None, "https://127.0.0.1:4"],
    "region": [None, "eu-west-3"],
    "ca_bundle": [None, "third.pem"],
    "profile": [None, "other"],
    "max_attempts": [None, 7],
}
KEYS = [(None, None, None, False), ("given", "secret", None, False), ("given", "secret", "token", False), (None, None, None, True)]
# Of a client, from before the package imported its modules lazily.
PICKLE = base64.b64decode(
    "gASVxQEAAAAAAACMEG9wZW5sYWtlLl9jbGllbnSUjAZDbGllbnSUk5QpgZR9lCiMCF9vcHRpb25zlIwSb3Blbmxha2UuX3NldHRpbmdzlIwHT3B0aW9uc5STlCmBlH2U"
    "KIwJdHJhbnNwb3J0lIwEaHR0cJSMDHJkbWFfZGV2aWNlc5QpjAxlbmRwb2ludF91cmyUjBJodHRwOi8vMTI3LjAuMC4xOjGUjAZyZWdpb26UTowJY2FfYnVuZGxllE6M"
    "B3Byb2ZpbGWUTowRYXdzX2FjY2Vzc19rZXlfaWSUTowVYXdzX3NlY3JldF9hY2Nlc3Nfa2V5lE6MEWF3c19zZXNzaW9uX3Rva2VulE6MCWFub255bW91c5SIjAtjb25j"
    "dXJyZW5jeZROjA90aW1lb3V0X3NlY29uZHOUSx6MDG1heF9hdHRlbXB0c5ROdWKMDF9sYXN0X2VuZ2luZZROjA5fcGlja2xlZF9ub2Rlc5SMEG9wZW5sYWtlLl9lbmdp"
    "bmWUjApLbm93bk5vZGVzlJOUKYGUfZQoaA5oD4wFbm9kZXOUXZSMCmNsdXN0ZXJfaWSUTowTaXNfaWRfb25fZXZlcnlfbm9kZZSJdWJ1Yi4="
)


def outcome(options):
    """The settings and credentials or their error, and whether botocore was needed."""
    session = open_session(options)
    try:
        return (resolve(options, session), options.anonymous or session.credentials()), session._opened is not None
    except (OSError, ValueError) as error:
        return (type(error), str(error)), session._opened is not None


def test_settings_without_botocore_equal_those_of_botocore(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "full/.aws").mkdir(parents=True)
    (tmp_path / "full/.aws/config").write_text(
        "[default]\nregion = file\ns3 =\n addressing_style = virtual\n[profile other]\nmax_attempts = 9"
    )
    (tmp_path / "full/.aws/credentials").write_text("[default]\naws_access_key_id = a\naws_secret_access_key = b\nmax_attempts = 8")
    for name in ("first.pem", "second.pem", "third.pem", "broken"):
        (tmp_path / name).write_text(name)
    # Both ways would create the same client for it, which is slow.
    monkeypatch.setattr("openlake._botocore_session.BotocoreSession.endpoint_url", lambda session, region: f"http://{region}.invalid")
    generator, plain_cases = random.Random(SEED), 0
    for _ in range(200):

        def pick(values):
            return generator.choice(values) if generator.random() < 0.25 else values[0]

        environment = {name: value for name, values in VARIABLES.items() if (value := pick(values)) is not None}
        arguments = {name: pick(values) for name, values in ARGUMENTS.items()}
        arguments |= zip(("aws_access_key_id", "aws_secret_access_key", "aws_session_token", "anonymous"), pick(KEYS), strict=True)
        options = Options("http", (), concurrency=None, timeout_seconds=1, **arguments)
        with monkeypatch.context() as patch:
            for name in VARIABLES.keys() & os.environ.keys():
                patch.delenv(name)
            for name, value in environment.items():
                patch.setenv(name, value)
            found, has_botocore = outcome(options)
            plain_cases += not has_botocore
            patch.setattr(_aws_session, "_has_profiles", lambda: True)
            assert outcome(options) == (found, True), (environment, arguments)
    assert plain_cases > 30


def test_botocore_has_no_other_variables_for_these_settings():
    known = botocore.session.Session.SESSION_VARIABLES
    assert all(known[name][1] == variable for name, (variable, _) in _aws_session._VARIABLES.items())
    assert {known[name][1]: known[name][2] for name in ("config_file", "credentials_file")} == _aws_session._FILES
    assert known["profile"][1] == ["AWS_DEFAULT_PROFILE", "AWS_PROFILE"]


def test_every_public_name_is_there():
    assert all(getattr(openlake, name) is not None and name in dir(openlake) for name in openlake.__all__)
    with pytest.raises(AttributeError, match="Clint"):
        openlake.Clint  # noqa: B018


def test_a_pickle_of_the_previous_release_loads():
    client = pickle.loads(PICKLE)
    assert isinstance(client, openlake.Client) and client.stats()["endpoint_url"] == "http://127.0.0.1:1"
