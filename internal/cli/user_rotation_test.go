package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestReplacedSecretEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := clitest.StartNodes(t, 1, nil)
		run := func(line, message string) (p account.Pair) {
			t.Helper()
			out, errs := clitest.MustRun(t, strings.Fields(line+" --json")...)
			if err := json.Unmarshal([]byte(out), &p); err != nil || !strings.Contains(errs, message) {
				t.Errorf("%s printed %q, want %q: %v", line, errs, message, err)
			}
			return p
		}
		want := func(works bool, p account.Pair, after time.Duration) {
			t.Helper()
			_, err := directoryOf(cluster, nil).Authenticate(t.Context(), p.AccessKey, p.SecretKey, time.Now().Add(after))
			if (err == nil) != works {
				t.Errorf("after %v, the login of %s gives %v", after, p.AccessKey, err)
			}
		}
		const rotate, day = "user rotate-secret ann", 24 * time.Hour
		first, key := run("user add ann --rights docs=r", ""), run("access-key add ann app", "")
		second := run(rotate, "stops working at "+command.FormatTime(time.Now().Add(day))[:len(time.DateOnly)])
		want(true, first, day-time.Minute)
		want(false, first, day)
		want(true, second, 1000*day)

		third := run(rotate+" --grace 5s", "stops working at ")
		want(false, first, 0)
		want(true, second, 0)
		wantLine(t, true, "user ls", `docs=r +2 \(previous until \d`)
		wantLine(t, true, "user ls --json", `"secrets":2,.*"previous_until":"\d`)
		bubble.Sleep(5 * time.Second)
		want(false, second, 0)
		wantLine(t, true, "user ls --json", `"secrets":1,"renewed":"[^"]+"}`)

		for _, flags := range []string{" --grace -1h", " --grace 1h --only", " --grace 1h --revoke-all"} {
			if status, _, errs := clitest.Run(t, strings.Fields(rotate+flags)...); status != command.StatusUsage {
				t.Errorf("%s: status %d: %s", flags, status, errs)
			}
		}
		fourth := run(rotate+" --grace 0", "still has 1 named key")
		want(false, third, 0)
		want(true, key, 0)
		want(true, run(rotate+" --revoke-all", "named keys"), 0)
		want(false, fourth, 0)
		want(false, key, 0)
		wantLine(t, true, "access-key ls ann --json", "^$")
	})
}
