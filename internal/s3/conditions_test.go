package s3

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestConditionsOfPuts: a condition is judged together with the write, so of many that create one
// object, or replace one content, one succeeds; what was refused has changed nothing.
func TestConditionsOfPuts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		d.bucket("condition-test")
		race := func(name string, header ...string) {
			t.Helper()
			var won atomic.Int32
			var all sync.WaitGroup
			for range 16 {
				all.Go(func() {
					switch a := d.do("PUT", "/condition-test/a", "new", header...); a.status {
					case 200:
						won.Add(1)
					case 412, 409:
					default:
						t.Errorf("%s: %d %s", name, a.status, a.body)
					}
				})
			}
			all.Wait()
			if won.Load() != 1 {
				t.Errorf("%s: %d of 16 succeeded", name, won.Load())
			}
		}
		race("create", "If-None-Match: *")
		old := d.do("PUT", "/condition-test/a", "old").header.Get("ETag")
		race("replace", "If-Match: "+old)
		d.want(d.do("PUT", "/condition-test/a", "x", "If-Match: "+old), 412, "PreconditionFailed")
		d.want(d.do("PUT", "/condition-test/none", "x", "If-Match: "+old), 404, "NoSuchKey")
		d.want(d.do("PUT", "/condition-test/a", "x", `If-None-Match: "other"`), 501, "NotImplemented")
		d.want(d.do("DELETE", "/condition-test/a", "", "If-Match: "+old), 412, "PreconditionFailed")
		d.want(d.do("GET", "/condition-test/a", ""), 200, "new")
		large := strings.Repeat("large", 1<<20)
		d.want(d.do("PUT", "/condition-test/large", large, "If-None-Match: *"), 200, "")
		d.want(d.do("PUT", "/condition-test/large", large, "If-None-Match: *"), 412, "PreconditionFailed")
		copied := "X-Amz-Copy-Source: condition-test/a"
		d.want(d.do("PUT", "/condition-test/large", "", copied, "If-None-Match: *"), 412, "PreconditionFailed")
		d.want(d.do("PUT", "/condition-test/copy", "", copied, "If-None-Match: *"), 200, "")
		id := d.begun("/condition-test/copy")
		end := "/condition-test/copy?uploadId=" + id
		body := complete(d.part("/condition-test/copy", id, 1, "joined"))
		d.want(d.do("POST", end, body, "If-None-Match: *"), 412, "PreconditionFailed")
		d.want(d.do("POST", end, body, "If-Match: "+old), 412, "PreconditionFailed")
		d.want(d.do("POST", end, body, "If-Match: "+d.do("HEAD", "/condition-test/copy", "").header.Get("ETag")), 200, "")
		d.want(d.do("GET", "/condition-test/copy", ""), 200, "joined")
	})
}

// Of deletes with the same condition, and puts beside them, the object that a put has made stays.
func TestConditionsOfDeletes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		d.bucket("delete-condition")
		const target = "/delete-condition/a"
		for range testmain.Size(8, 20) {
			old := "If-Match: " + d.do("PUT", target, "old").header.Get("ETag")
			var all sync.WaitGroup
			all.Go(func() { d.do("DELETE", target, "", old) })
			all.Go(func() { d.do("PUT", target, "new") })
			all.Wait()
			d.want(d.do("GET", target, ""), 200, "new")
		}
		body := `<Delete><Object><Key>a</Key><ETag>other</ETag></Object><Object><Key>a</Key><Size>3</Size></Object></Delete>`
		if a := d.want(d.do("POST", "/delete-condition?delete", body), 200, "PreconditionFailed"); strings.Count(a.body, "<Deleted>") != 1 {
			t.Error(a.body)
		}
	})
}
