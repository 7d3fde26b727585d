package console

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestConsoleOfAdministratorLogsDownloads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, ctx := newCluster(t, 1).console(t, "*=rw,admin"), t.Context()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		_, err := f.session.Put(ctx, foci.Name{Bucket: "logged", Key: "a"}, strings.NewReader("content"), 7, client.PutOptions{})
		check(err)
		check(account.Users{Session: f.session}.Add(ctx, "owner", rights.Data(), account.NewSecret()))
		check(accesslog.Set(ctx, f.session, "logged", accesslog.Setting{TargetBucket: "logged", TargetPrefix: "logs/"}, "owner"))
		f.do(t, "GET", "/buckets/download?bucket=logged&key=a", nil, "Referer", f.url("/buckets")).want(t, http.StatusOK, "content")
		f.site.meter.Close()

		var lines strings.Builder
		for item, err := range f.session.List(ctx, "logged", client.ListOptions{Prefix: "logs/"}) {
			check(err)
			r, err := f.session.Get(ctx, foci.Name{Bucket: "logged", Key: item.Key}, client.GetOptions{})
			check(err)
			_, err = io.Copy(&lines, r)
			check(errors.Join(err, r.Close()))
		}
		if got := lines.String(); !strings.Contains(got, "user/tester") || !strings.Contains(got, "REST.GET.OBJECT a ") || strings.Contains(got, f.site.guard.prefix) {
			t.Errorf("the log has %q, want the download without the console's secret prefix", got)
		}
	})
}
