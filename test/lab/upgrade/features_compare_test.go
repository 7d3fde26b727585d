package upgrade

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	exportReport  = "export"
	jobsReport    = "jobs ls --json"
	backupsReport = "backups ls dest://store/backups/daily --json"
)

// volatileFields lists the commands whose output an archive holds. For each command, it has the fields that an upgrade or
// the passing of time may change.
var volatileFields = map[string]string{
	exportReport:                       "",
	jobsReport:                         "node through lag_ns pending delivered errors reason",
	backupsReport:                      "",
	"access-key ls olga --json":        "last_used",
	"token ls --json":                  "last_used",
	"user-group ls --json":             "",
	"revocation ls --json":             "",
	"master-key ls --json":             "",
	"bucket ls --json":                 "objects bytes versions version_bytes upload_bytes chunk_bytes stored_bytes",
	"fs ls --json":                     "format objects bytes mounts",
	"fs snapshot ls team --json":       "exclusive_bytes shared_bytes",
	"fs snapshot schedule team --json": "last",
	"healing --json":                   "available decider actions gaps gaps_pending placement",
	"layout show --json":               "epoch history leader addrs dir size_bytes",
}

// restoredReports is like volatileFields for a restored cluster, which has its own layout, and pauses all jobs. The
// backups of releases up to 0.8.0 do not tell the empty bucket acme-1, which has no marker, from a removed bucket.
var restoredReports = map[string]string{
	exportReport:                "groups replicas erasure erasure_min_size accept_low_redundancy history acme-1",
	jobsReport:                  volatileFields[jobsReport] + " state",
	"access-key ls olga --json": "last_used",
	"token ls --json":           "last_used",
	"user-group ls --json":      "",
}

// compare fails unless a cluster has the recorded settings, jobs, versions and files, and gives each identity its rights.
func (f *featureData) compare(c *cluster, binary string) {
	for _, line := range slices.Sorted(maps.Keys(f.Reports)) {
		if volatile, ok := restoredReports[line]; c.restored && ok {
			f.compareReport(c, binary, line, volatile)
		} else if !c.restored && line != backupsReport { // That command needs the site's new address.
			f.compareReport(c, binary, line, volatileFields[line])
		}
	}
	if f.Authority != "" && !c.restored { // A plain backup has no keys.
		must(c.t, same(c.run(binary, nil, "s3-ca"), []byte(f.Authority)))
	}
	f.compareContent(c, binary)
	f.checkAccess(c)
}

func (f *featureData) compareContent(c *cluster, binary string) {
	equal := func(what, got, want string) {
		if got != want {
			c.t.Errorf("%s has\n%swant\n%s", what, got, want)
		}
	}
	for bucket, want := range f.Versions {
		equal("the bucket "+bucket, c.describeVersions(bucket), want)
	}
	for name, want := range f.Trees {
		equal("the file system "+name, c.files(binary, name), want)
	}
	for name, files := range f.Synced {
		c.files(binary, name) // A writable mount replays the journal of the crashed mount.
		for file, want := range files {
			must(c.t, same(c.program(binary, nil, "read", name, "", file), want))
		}
	}
	if c.restored { // The backups of the recorded releases have no snapshots.
		return
	}
	for name, want := range f.Snapshots {
		equal("the snapshot "+name, string(c.program(binary, nil, "snapshot", "team", name)), want)
	}
}

// compareReport waits until a command prints each recorded row. Waiting is necessary, because jobs and keepers need time to start.
func (f *featureData) compareReport(c *cluster, binary, line, volatile string) {
	rows := func(out []byte) []any {
		if line != exportReport {
			return lines[any](c.t, out)
		}
		var document any
		must(c.t, yaml.Unmarshal(out, &document))
		return []any{document}
	}
	testwait.Until(c.t, patience, "foci "+line+" prints what the release printed", func() error {
		got := rows(c.run(binary, nil, strings.Fields(line)...))
		for _, want := range rows([]byte(f.Reports[line])) {
			if c.restored && line == jobsReport && difference(want, map[string]any{"kind": "lifecycle"}, nil) == "" {
				continue // A backup omits this job, because the gateways define it again within an hour.
			}
			var differences []string
			for _, row := range got {
				differences = append(differences, difference(row, want, strings.Fields(volatile)))
			}
			if !slices.Contains(differences, "") {
				return fmt.Errorf("no row equals %.200s: %q", fmt.Sprint(want), differences)
			}
		}
		return nil
	})
}

// difference describes the first difference between two decoded documents, or returns "". It ignores the given fields, and the
// fields that only got has, because a release may add fields.
func difference(got, want any, ignored []string) string {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(want)) {
			if d := difference(fields[name], want[name], ignored); d != "" && !slices.Contains(ignored, name) {
				return "." + name + d
			}
		}
		return ""
	case []any:
		if items, _ := got.([]any); len(items) == len(want) {
			for i := range want {
				if d := difference(items[i], want[i], ignored); d != "" {
					return fmt.Sprintf("[%d]%s", i, d)
				}
			}
			return ""
		}
	default:
		if got == want {
			return ""
		}
	}
	return fmt.Sprintf(" is %v, want %v", got, want)
}

// reconnect gives the destinations "site" and "store" the new addresses of a recorded site.
func (c *cluster) reconnect(binary string, site *cluster, storeKey []byte) {
	c.run(binary, nil, "destination", "set", "site", "--address", site.Remotes()[0], "--secret", site.credential)
	c.run(binary, storeKey, "destination", "set", "store", "--address", "http://"+site.s3, "--secret", "-")
}

// resume continues the recorded jobs with new data, and restores a scheduled backup of the release.
func (f *featureData) resume(c, site *cluster, binary string) {
	c.reconnect(binary, site, f.StoreKey)
	c.run(binary, []byte(declaredSecret), "destination", "set", "hook", "--address", c.startWebhookReceiver(), "--secret", "-")
	f.compareReport(c, binary, backupsReport, "")
	c.commands(binary, "restore dest://store/backups/daily --bucket album --as album-restored")
	if got := c.describeVersions("album-restored"); got != f.Versions["album"] {
		c.t.Errorf("the scheduled backup has\n%swant\n%s", got, f.Versions["album"])
	}

	content := random(43 << 10)
	c.run(binary, content, "put", "album/upgraded")
	c.run(binary, content, "put", "docs/public/upgraded.pdf")
	c.program(binary, content, "write-report", "team")
	jobs := []string{"album", "public", "to-foci", "team", "docs/new", "daily"}
	for _, name := range jobs {
		c.commands(binary, "jobs resume "+name)
	}
	for _, name := range jobs {
		c.commands(binary, "jobs wait "+name+" --timeout "+patience.String())
	}
	for _, name := range []string{"album/upgraded", "album-s3/upgraded", "public/public/upgraded.pdf"} {
		must(c.t, same(site.run(binary, nil, "get", name), content))
	}
	must(c.t, same(site.program(binary, nil, "read", "team", "", "report"), content))
	c.commands(binary, "mirror verify album --content", "mirror verify to-foci --content", "backups verify dest://store/backups/daily")
}

// describeVersions returns a line for each version and delete marker of a bucket.
func (c *cluster) describeVersions(bucket string) string {
	s, done := c.session()
	defer done()
	var text bytes.Buffer
	for v, err := range s.ListVersions(c.t.Context(), bucket, client.ListVersionsOptions{}) {
		must(c.t, err)
		content := "delete marker"
		if !v.DeleteMarker {
			got, _, err := c.get(s, foci.Name{Bucket: bucket, Key: v.Key}, client.GetOptions{VersionID: v.ID})
			must(c.t, err)
			content = digest(got)
		}
		fmt.Fprintln(&text, v.Key, v.ID, v.Latest, content)
	}
	return text.String()
}

// checkAccess waits until the gateway, which caches identities, gives each request its status. It also checks the API token.
func (f *featureData) checkAccess(c *cluster) {
	testwait.Until(c.t, patience, "the identities have their rights", func() error {
		for _, want := range f.Requests {
			if got := c.send(want.User, want.Method, want.Target, nil); got.status != want.Status {
				return fmt.Errorf("%s %s by %q: %d %.300s, want %d", want.Method, want.Target, want.User.AccessKey, got.status, got.body, want.Status)
			}
		}
		return nil
	})
	got, err := c.succeed(c.s3, user{AccessKey: "olga", SecretKey: declaredSecret}, "GET", customerObject, nil, customerKey()...)
	must(c.t, cmp.Or(err, same(got, random(99))))
	if f.Token == "" {
		return
	}
	for token, want := range map[string]int{f.Token: http.StatusOK, f.Token + "0": http.StatusUnauthorized} {
		r, err := c.sendTo(c.console, user{}, "GET", "/api/v1/buckets", nil, "Authorization", "Bearer "+token)
		if err != nil || r.status != want {
			c.t.Errorf("the admin API returned status %d and %s, want status %d: %v", r.status, r.body, want, err)
		}
	}
}
