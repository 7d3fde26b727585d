package clustercmd_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	restartLogAdvice = "restart the log with foci bucket logging"
	logTargetAdvice  = "if the target is missing, run foci bucket create"
	logQuotaAdvice   = "lift the quota with foci bucket set"
	logOffAdvice     = "if the log is not needed, run foci bucket logging"
)

// logRequest logs a request as a new gateway does, and returns the gateway's logger.
func logRequest(session *client.Session, counts *accesslog.Counters) *accesslog.Logger {
	l := accesslog.New(accesslog.Config{Session: session, Log: slog.New(slog.DiscardHandler), Counters: counts, Interval: time.Nanosecond})
	r := request.New(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/photos", nil))
	r.Bucket, r.Key = "photos", strings.Repeat("k", 1000)
	l.Record(&r, false, time.Now(), nil)
	return l
}

func TestEndedAccessLogsAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		own := client.Hosted(startKeyed(t).Nodes[0].Peer())
		defer own.Close()
		session := own.Session(client.SessionOptions{})
		run := func(lines ...string) {
			t.Helper()
			for _, line := range lines {
				clitest.MustRun(t, strings.Fields(line)...)
			}
		}
		end := func(why, user string, advice ...string) {
			t.Helper()
			endAsAdvised(t, doctor.AccessLog, why, strings.NewReplacer("USER", user, "TARGET", "logs"), advice...)
		}
		var counts accesslog.Counters
		for _, name := range []string{"ann", "bob", "cat", "dan"} {
			run("user add --rights *=rw " + name)
		}
		run("bucket create photos", "bucket create logs")
		clitest.WantOutput(t, false, `give --target`, "bucket", "logging", "photos", "--user", "ann")
		run("bucket logging photos --user ann --target logs/in/", "bucket logging logs --user dan --target logs")

		if _, errs := clitest.MustRun(t, "user", "rm", "ann"); !strings.Contains(errs, "bucket photos") || strings.Contains(errs, "bucket logs") {
			t.Errorf("foci user rm prints %q", errs)
		}
		end(`user ann .*removed`, "bob", restartLogAdvice)
		run("user disable bob")
		end(`user bob .*disabled`, "cat", restartLogAdvice)
		run("user set cat --rights *=r")
		end(`user cat may not write`, "dan", restartLogAdvice)
		run("bucket rm logs")
		end(`bucket was removed`, "", logTargetAdvice, restartLogAdvice)
		clitest.WantOutput(t, true, `in logs/in/, with the rights of user dan`, "bucket", "logging", "photos")

		// The quota has room for a short line, so only the gateway can know of the loss.
		run("bucket set logs --quota-bytes 500")
		defer logRequest(session, &counts).Close()
		awaitBackupAdvice(t, `lost lines`)
		run("bucket set logs --quota-bytes 0")
		end(`lines of the log were lost.*quota`, "", restartLogAdvice)

		defer logRequest(session, &counts).Close()
		testwait.True(t, time.Minute, "the restarted log to deliver a line", func() bool { return counts.Delivered() == 1 })
		run("bucket set logs --quota-objects 1")
		end(`reached its quota`, "", logQuotaAdvice, restartLogAdvice)

		if err := catalog.New(session, time.Now).Store(t.Context(), "photos", catalog.Logging, []byte("noise")); err != nil {
			t.Fatal(err)
		}
		end(`setting is damaged`, "dan", restartLogAdvice)
		run("user rm dan", "user add dan --rights *=rw --take-over")
		end(`user dan`, "dan", restartLogAdvice)
		run("user rm dan")
		end(`user dan`, "", logOffAdvice)
	})
}
