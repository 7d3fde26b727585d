package importing

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testwait"
)

var listings = s3fault.On(s3fault.List, s3fault.ListVersions)

// altered changes the store's response.
func altered(change func(*httptest.ResponseRecorder)) s3fault.Fault {
	return func(w http.ResponseWriter, r *s3fault.Request) bool {
		res := r.Fetch()
		change(res)
		maps.Copy(w.Header(), res.Header())
		w.WriteHeader(res.Code)
		_, _ = w.Write(res.Body.Bytes()) // The client may have gone.
		return true
	}
}

// replaced replaces text in the body of the store's response.
func replaced(pairs ...string) s3fault.Fault {
	return altered(func(res *httptest.ResponseRecorder) {
		text := strings.NewReplacer(pairs...).Replace(res.Body.String())
		res.Header().Del("Content-Length")
		res.Body.Reset()
		res.Body.WriteString(text)
	})
}

// A listing that has empty pages loses nothing, and a listing that fails or omits keys deletes nothing.
func brokenListings(s *scenario) {
	s.from.create(false)
	s.from.put("a", "1")
	s.proxy.Inject(listings, s3fault.EmptyPages())
	s.run(0).counts(summary{Copied: 1})
	must(s.t, s.from.EnableVersioning(s.t.Context(), s.bucket))
	s.from.put("a", "2")
	s.from.put("b", "1")
	s.run(0, "--delete").counts(summary{Copied: 2, Unchanged: 1})

	versions := s3fault.On(s3fault.ListVersions)
	for _, fault := range []s3fault.Fault{s3fault.ErrorIn200, s3fault.Respond(http.StatusOK, "<ListVersionsResult><IsTruncated>true</IsTruncated></ListVersionsResult>")} {
		s.proxy.Clear()
		s.proxy.Inject(versions, fault)
		s.run(1, "--delete").counts(summary{Failed: 1}).lists(importer.Failed, "", "cannot list")
	}
	s.proxy.Clear()
	versions.Times = 1
	s.proxy.Inject(versions, s3fault.Respond(http.StatusOK, "<ListVersionsResult><IsTruncated>false</IsTruncated></ListVersionsResult>"))
	s.run(0, "--delete").counts(summary{Unchanged: 3})
	s.wantEqual()
}

// The source changes between the listing and the download, and in the middle of a download.
func changingSource(s *scenario) {
	s.from.create(false)
	for _, key := range []string{"replaced", "deleted", "torn"} {
		s.from.put(key, strings.Repeat("old ", 5000))
	}
	get := func(key string, skip int) s3fault.Match {
		return s3fault.Match{Ops: []s3fault.Op{s3fault.Get}, Key: key, Skip: skip, Times: 1}
	}
	same := strings.Repeat("new ", 5000)
	s.proxy.Inject(get("replaced", 0), s3fault.Before(func(*s3fault.Request) { s.from.put("replaced", "new") }))
	s.proxy.Inject(get("deleted", 0), s3fault.Before(func(*s3fault.Request) { s.from.remove("deleted", "") }))
	s.proxy.Inject(get("torn", 1), s3fault.Before(func(*s3fault.Request) { s.from.put("torn", same) }))
	s.proxy.Inject(get("torn", 0), s3fault.CutResponse)
	s.run(0).counts(summary{Copied: 2})
	s.wantEqual()

	s.from.put("replaced", "source")
	s.proxy.Inject(get("replaced", 0), s3fault.Before(func(*s3fault.Request) { s.to.put("replaced", "Foci") }))
	s.run(0).counts(summary{Unchanged: 1, Kept: 1})
	s.to.has(map[string]string{"replaced": "Foci"})
}

func brokenDownloads(s *scenario) {
	s.from.create(true)
	for _, key := range []string{"throttled", "refused", "damaged", "cut"} {
		s.from.put(key, strings.Repeat(key, 1000))
	}
	s.from.putParts("damaged-parts", part, 10)
	older := s.from.put("gap", "1")
	s.from.put("gap", "2")
	gets := []s3fault.Op{s3fault.Get}
	flip := altered(func(res *httptest.ResponseRecorder) { res.Body.Bytes()[res.Body.Len()-1] ^= 1 })
	s.proxy.Inject(s3fault.Match{Ops: gets, Key: "throttled", Times: 2}, s3fault.Throttle)
	s.proxy.Inject(s3fault.Match{Ops: gets, Key: "cut", Times: 6}, s3fault.CutResponse)
	s.proxy.Inject(s3fault.Match{Key: "refused"}, s3fault.Refuse)
	s.proxy.Inject(s3fault.Match{Ops: gets, If: func(r *s3fault.Request) bool { return strings.HasPrefix(r.Key, "damaged") }}, flip)
	s.proxy.Inject(s3fault.Match{If: func(r *s3fault.Request) bool { return r.URL.Query().Get("versionId") == older }}, s3fault.Fail(http.StatusForbidden, "InvalidObjectState"))
	s.run(1).counts(summary{Copied: 3, Failed: 4}).lists(importer.Failed, "refused", "denies access").
		lists(importer.Failed, "damaged", "damaged").lists(importer.Failed, "damaged-parts", "damaged").lists(importer.Failed, "gap", "archived")
	s.to.has(map[string]string{"damaged": "", "damaged-parts": "", "gap": "2"})
	s.proxy.Clear()
	s.run(0).counts(summary{Copied: 4, Unchanged: 3})
	s.wantEqual()
}

// The import stops when every request fails, and does not try all remaining keys.
func revokedKeyPair(s *scenario) {
	s.from.create(false)
	var page strings.Builder
	for i := range 500 {
		fmt.Fprintf(&page, "<Contents><Key>%03d</Key><Size>1</Size></Contents>", i)
	}
	s.proxy.Inject(listings, s3fault.Respond(http.StatusOK, "<ListBucketResult><IsTruncated>false</IsTruncated>"+page.String()+"</ListBucketResult>"))
	s.proxy.Inject(s3fault.On(s3fault.Get), s3fault.Fail(http.StatusForbidden, "InvalidAccessKeyId"))
	if o := s.run(1); o.Failed > 100 || !strings.Contains(o.text, "failures in a row") {
		s.t.Errorf("the import has not stopped:\n%s", o.text)
	}
}

func namesThatFociCannotStore(s *scenario) {
	s.from.create(false)
	for _, key := range []string{"good", "nul", "latin", "long"} {
		s.from.put(key, "x")
	}
	long := strings.Repeat("l", 1100)
	s.proxy.Inject(listings, replaced(">nul<", ">n%00%1B[2J<", ">latin<", ">l%E4tin<", ">long<", ">"+long+"<"))
	s.serveBuckets("Old_Name", "foci.s3", "vanished", s.bucket)
	s.runFrom(s.bucket, 1).counts(summary{Copied: 1, Failed: 6}).lists(importer.Failed, "n\x00\x1b[2J", "NUL").lists(importer.Failed, long, "bytes long").
		lists(importer.Failed, "", "Old_Name NEW-NAME").lists(importer.Failed, "", "reserves").lists(importer.Failed, "", "NoSuchBucket")
	if out, _ := s.command("import", s.bucket+"/"+s.bucket).CombinedOutput(); strings.Contains(string(out), "\x1b") || !strings.Contains(string(out), "1 unchanged, 3 failed") {
		s.t.Errorf("the output is %q", out)
	}
	for _, args := range [][]string{{"https://example.com/bucket"}, {s.bucket, "target"}, {s.bucket + "/b", "Bad_Name"}, {s.bucket, "--parallel=0"}} {
		s.runFrom(args[0], 2, args[1:]...)
	}
	s.runFrom("unknown/bucket", 3)
}

func (s *scenario) serveBuckets(names ...string) {
	list := "<Bucket><Name>" + strings.Join(names, "</Name></Bucket><Bucket><Name>") + "</Name></Bucket>"
	s.proxy.Inject(s3fault.Match{If: func(r *s3fault.Request) bool { return r.Bucket == "" }},
		s3fault.Respond(http.StatusOK, "<ListAllMyBucketsResult><Buckets>"+list+"</Buckets></ListAllMyBucketsResult>"))
}

func resumeAfterKill(s *scenario) {
	s.from.create(true)
	for i := range 6 {
		s.from.put("key", fmt.Sprint(i))
	}
	s.from.put("outside", "x")
	hang := s.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Get}, Skip: 4}, s3fault.Hang)
	cmd := s.command("import", s.bucket+"/"+s.bucket+"/k")
	must(s.t, cmd.Start())
	defer func() { _ = cmd.Process.Kill() }() // The process has usually ended.
	testwait.Until(s.t, patience, "the import reaches the fifth version", func() error {
		if hang.Hits() == 0 {
			return fmt.Errorf("%d downloads", s.proxy.Count(s3fault.Get))
		}
		return nil
	})
	must(s.t, cmd.Process.Kill())
	_ = cmd.Wait() // The status only reports the signal.
	hang.Remove()
	s.from.putWith("outside", random(60_000), minio.PutObjectOptions{})
	began := time.Now()
	s.run(0, "--bandwidth", "100KiB").counts(summary{Copied: 4, Unchanged: 4})
	if took := time.Since(began); took < 400*time.Millisecond {
		s.t.Errorf("60 kB arrived in %v, despite the limit", took)
	}
	s.wantEqual()
}

func bucketsThatRefuseWrites(s *scenario) {
	s.from.create(true)
	s.from.put("key", "more than one byte")
	s.foci(s.t, "bucket", "create", s.bucket)
	s.foci(s.t, "bucket", "set", s.bucket, "--quota-bytes", "1B")
	s.run(1).lists(importer.Failed, "key", "quota")
	s.foci(s.t, "bucket", "set", s.bucket, "--quota-bytes", "1GiB")
	s.run(0).counts(summary{Copied: 1})

	s.foci(s.t, "fs", "create", "home")
	s.runFrom(s.bucket+"/"+s.bucket, 1, "home").counts(summary{Failed: 1}).lists(importer.Failed, "", "file system")
}

// The store reports no part sizes, has an ETag that is not an MD5, and serves headers that S3 libraries alter.
func unusualStore(s *scenario) {
	s.from.create(false)
	s.from.putParts("common", part, 10)
	s.from.putParts("uncommon", part+1, 10)
	s.from.putWith("headers", []byte("x"), minio.PutObjectOptions{ContentEncoding: "gzip", UserMetadata: map[string]string{"Name": "=?UTF-8?Q?gr=C3=B6=C3=9Fe?="}})
	s.proxy.Inject(s3fault.On(s3fault.Head), s3fault.Fail(http.StatusNotImplemented, "NotImplemented"))
	const md5OfX, opaque = "9dd4e461268c8034f5c8564e155c67a6", "0123456789abcdef0123456789abcdef"
	s.proxy.Inject(listings, replaced(md5OfX, opaque))
	s.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Get}, Key: "headers"}, altered(func(res *httptest.ResponseRecorder) {
		res.Header().Set("Expires", "0")
		res.Header().Set("ETag", opaque)
	}))
	s.run(1).counts(summary{Copied: 2, Unverified: 1, Failed: 1}).lists(importer.Unverified, "uncommon", "size").lists(importer.Failed, "headers", "--opaque-etags")
	s.run(0, "--opaque-etags").counts(summary{Copied: 1, Unchanged: 2, Unverified: 1})
	_, h, err := s.user.Call(s.t.Context(), http.MethodHead, "http://"+s.gateway+"/"+s.bucket+"/headers", nil)
	if err != nil || h.Get("Expires") != "0" || h.Get("Content-Encoding") != "gzip" || h.Get("ETag") != `"`+opaque+`"` || !strings.HasPrefix(h.Get("X-Amz-Meta-Name"), "=?UTF-8?") {
		s.t.Errorf("the headers are %v: %v", h, err)
	}
}
