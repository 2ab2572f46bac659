package test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const raysClient = `
import asyncio, sys
from ray.job_submission import JobStatus, JobSubmissionClient

address, code = sys.argv[1:]
client = JobSubmissionClient(address)

async def tail(job):
    return "".join([text async for text in client.tail_job_logs(job)])

env = {"working_dir": code, "pip": code + "/requirements.txt", "env_vars": {"WORD": "hello"}, "excludes": ["*.csv"]}
job = client.submit_job(entrypoint="python main.py", runtime_env=env, metadata={"a": "b"}, entrypoint_num_cpus=1, entrypoint_memory=1 << 28)
assert asyncio.run(tail(job)) == client.get_job_logs(job) == "hello installed\n", client.get_job_info(job)
info = client.get_job_info(job)
assert (info.status, info.driver_exit_code, info.metadata) == (JobStatus.SUCCEEDED, 0, {"a": "b"}), info

assert client.submit_job(entrypoint="sleep 86399", submission_id="Long_one") == "Long_one"
assert [j.submission_id for j in client.list_jobs()] == ["Long_one", job]
assert client.stop_job("Long_one") and not client.stop_job("Long_one")
assert client.get_job_status("Long_one") == JobStatus.STOPPED
assert client.delete_job("Long_one") and len(client.list_jobs()) == 1
`

func TestRaysOwnClientSubmitsJobs(t *testing.T) {
	bin := os.Getenv("YR_TEST_RAY")
	if bin == "" {
		t.Skip("`make test-ray` installs Ray and runs this")
	}
	t.Setenv("RAY_AUTH_TOKEN", harness.Token)
	c := harness.Start(t, "--token", harness.Token, "-s", fmt.Sprintf("values.packages.dir=%q", t.TempDir()))
	address, code := "http://"+c.Address(), harness.Folder(t, map[string]string{
		"main.py":          "import os, tiny\nprint(os.environ['WORD'], tiny.SAYS)",
		"requirements.txt": "# no index is asked\n--no-index\n./" + harness.WheelName + "\n",
		harness.WheelName:  harness.Wheel(),
	})
	c.Command(filepath.Join(bin, "python"), "-c", raysClient, address, code).MustEnd()
	said := c.Command(filepath.Join(bin, "ray"), "job", "submit", "--address", address, "--working-dir", code, "--", "ls").MustEnd()
	require.Contains(t, said, "main.py")
	require.Contains(t, said, "succeeded")
}
