"""A placeholder for a generated value is valid exactly if the real value is."""

import pytest

from tests.input.repository.trees import TEMPLATE, chart, findings, needs_programs, write

pytestmark = needs_programs
SECRET = "apiVersion: v1\nkind: Secret\nmetadata: {name: auth}\ndata:\n  auth.conf: %s\n"
CRON_JOB = """\
apiVersion: batch/v1
kind: CronJob
metadata:
  name: %s
spec:
  schedule: "{{ randInt 0 59 }} {{ randInt 0 23 }} * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          securityContext: {runAsNonRoot: true, runAsUser: {{ randInt 1000 2000000 }} }
          containers: [{name: main, image: "report:1"}]
"""


@pytest.mark.parametrize(
    "template",
    [
        SECRET % '{{ printf "user: app?>>\\npassword: %s\\n" (randAlphaNum 20) | b64enc }}',
        SECRET % '{{ (genCA "ca" 365).Cert | b64enc }}',
        CRON_JOB % "report",
        CRON_JOB % '{{ repeat 46 "a" }}-{{ randAlpha 5 | lower }}',
    ],
    ids=["password in a file", "certificate", "schedule and user", "longest name"],
)
def test_a_valid_generated_value_is_accepted(template):
    write(chart("app", **{"templates/app.yaml": TEMPLATE, "templates/more.yaml": template}))

    assert findings("app") == []


@pytest.mark.parametrize(
    "template",
    [SECRET % "{{ randAlpha 10 }}", CRON_JOB % "My_Report-{{ randAlpha 5 | lower }}"],
    ids=["not encoded", "written part"],
)
def test_what_the_author_wrote_is_still_validated(template):
    write(chart("app", **{"templates/app.yaml": TEMPLATE, "templates/more.yaml": template}))

    assert [finding[0] for finding in findings("app")] == ["invalid-manifest"]
