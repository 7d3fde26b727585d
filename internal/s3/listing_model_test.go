package s3

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// listCall names the parameters of a listing call.
type listCall struct {
	name, value             string // name and value select the call.
	marker, idMarker, limit string
	rows                    func(*bucketModel) []row
}

var (
	listVersionsCall = listCall{"versions", "", "key-marker", "version-id-marker", "max-keys", (*bucketModel).versionRows}
	listCalls        = []listCall{
		listVersionsCall,
		{"list-type", "2", "start-after", "", "max-keys", (*bucketModel).objectRows},
		{"prefix", "", "marker", "", "max-keys", (*bucketModel).objectRows},
		{"uploads", "", "key-marker", "upload-id-marker", "max-uploads", (*bucketModel).uploadRows},
	}
)

// listQuery is a listing from a marker to the end of the bucket.
type listQuery struct {
	call                          listCall
	prefix, delimiter, marker, id string
	limit                         int
}

// expected applies the query to the complete, ordered rows of a bucket.
func (q *listQuery) expected(all []row) (rows []row) {
	passed := false // passed reports whether the row that the ID marker names has been seen.
	for _, r := range all {
		if r.Key < q.marker || r.Key == q.marker && !passed {
			passed = r.Key == q.marker && q.id != "" && r.ID == q.id
			continue
		}
		rest, ok := strings.CutPrefix(r.Key, q.prefix)
		if !ok {
			continue
		}
		if folder, _, ok := strings.Cut(rest, q.delimiter); ok && q.delimiter != "" {
			r = row{Kind: "CommonPrefixes", Key: q.prefix + folder + q.delimiter}
			if r.Key == q.marker || slices.Contains(rows, r) {
				continue
			}
		}
		rows = append(rows, r)
	}
	return rows
}

// verify requests page after page as an SDK paginator does, and compares each page with its
// part of want.
func (q *listQuery) verify(s *sandbox, want []row) {
	s.t.Helper()
	first := url.Values{q.call.name: {q.call.value}}
	for name, value := range map[string]string{
		"prefix": q.prefix, "delimiter": q.delimiter, q.call.marker: q.marker, q.call.idMarker: q.id, q.call.limit: strconv.Itoa(q.limit),
	} {
		if value != "" {
			first.Set(name, value)
		}
	}
	for query := first; ; {
		var entries, prefixes []row
		n := min(q.limit, len(want))
		for _, r := range want[:n] {
			if r.Kind == "CommonPrefixes" {
				prefixes = append(prefixes, r)
			} else {
				entries = append(entries, r)
			}
		}
		want = want[n:]
		page := s.listPage(query)
		if !slices.Equal(page.entries, entries) || !slices.Equal(page.prefixes, prefixes) || page.truncated != (len(want) > 0) {
			text := fmt.Sprintf("%q\n got %v %v, truncated %v\nwant %v %v and %d more", query, page.entries, page.prefixes, page.truncated, entries, prefixes, len(want))
			s.t.Fatal(strings.ReplaceAll(text, longStem, "LONG"))
		}
		if !page.truncated {
			return
		}
		query = maps.Clone(first)
		query.Del(q.call.idMarker)
		maps.Copy(query, page.next)
	}
}

// longStem starts keys that differ only near the key length limit.
var longStem = strings.Repeat("k", 910)

// keyText generates keys, prefixes and markers from so few characters that they often overlap.
func keyText(stem string, minParts int) *rapid.Generator[string] {
	part := rapid.SampledFrom([]string{"a", "/", "b", "/", "a/", "-", "ä", " +", "\x01", "\U0010ffff", "~", "zzzzzzzz"})
	return rapid.Custom(func(t *rapid.T) string {
		return stem + strings.Join(rapid.SliceOfN(part, minParts, 4).Draw(t, "parts"), "")
	})
}

// TestListingsMatchModel compares ListObjects, ListObjectsV2, ListObjectVersions and
// ListMultipartUploads with one model.
func TestListingsMatchModel(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(test *testing.T) {
		checkInBubble(test, func(t *rapid.T) {
			m := newBucketModel(test, t)
			stem := rapid.SampledFrom([]string{"", "", "", longStem, longStem + longStem[:50]}).Draw(t, "stem")
			keys := rapid.SampledFrom(rapid.SliceOfN(keyText(stem, 1), 3, 10).Draw(t, "keys"))
			for range rapid.IntRange(15, 40).Draw(t, "changes") {
				m.change(t, keys.Draw(t, "key"))
			}
			keyStart := rapid.Custom(func(t *rapid.T) string {
				key := []rune(keys.Draw(t, "key"))
				return string(key[:rapid.IntRange(len(stem), len(key)).Draw(t, "length")])
			})
			text := rapid.OneOf(rapid.Just(""), keyStart, rapid.Just(""), keyText(stem, 0))
			for range 24 {
				q := listQuery{
					call: rapid.SampledFrom(listCalls).Draw(t, "call"), prefix: text.Draw(t, "prefix"), marker: text.Draw(t, "marker"),
					delimiter: rapid.SampledFrom([]string{"/", "", "/", "a", "a/", "ä", "\x01"}).Draw(t, "delimiter"),
					limit:     rapid.SampledFrom([]int{1, 2, 3, 7, 1000}).Draw(t, "limit"),
				}
				all := q.call.rows(m)
				if len(all) > 0 && rapid.IntRange(0, 3).Draw(t, "start at a row") == 3 {
					r := rapid.SampledFrom(all).Draw(t, "row")
					q.marker, q.id = r.Key, r.ID
				}
				q.verify(m.sandbox, q.expected(all))
			}
		})
	})
}

func TestListVersionsWithDelimiterAndNoPrefix(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		s.put("dir/f", "x")
		older := s.put("top", "x")
		marker := versionOf(s.must("DELETE", "top", "", ""))
		newer := s.put("top", "x")
		q := listQuery{call: listVersionsCall, delimiter: "/", limit: 1000}
		q.verify(s, []row{
			{Kind: "CommonPrefixes", Key: "dir/"}, {"Version", "top", newer, true}, {"DeleteMarker", "top", marker, false}, {"Version", "top", older, false},
		})
	})
}

// A common prefix counts if only the older versions of the marker's key are left in it.
func TestVersionMarkerInsideCommonPrefix(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		older, newer, top := s.put("dir/f", "x"), s.put("dir/f", "x"), row{"Version", "top", s.put("top", "x"), true}
		q := listQuery{call: listVersionsCall, delimiter: "/", marker: "dir/f", id: newer, limit: 1000}
		q.verify(s, []row{{Kind: "CommonPrefixes", Key: "dir/"}, top})
		q.id = older
		q.verify(s, []row{top})
	})
}

// SDK paginators repeat start-after beside the continuation token.
func TestContinuationTokenOverridesStartAfter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.put("a/2", "x")
		s.put("b", "x")
		q := listQuery{call: listCalls[1], delimiter: "/", marker: "a/1", limit: 1}
		q.verify(s, []row{{Kind: "CommonPrefixes", Key: "a/"}, {Kind: "Contents", Key: "b"}})
	})
}

// A client that empties a bucket deletes each page, so its markers name deleted versions.
func TestListVersionsWhileDeletingThem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.put("a", "x")
		s.setVersioning("Enabled")
		for _, method := range []string{"PUT", "DELETE", "PUT", "PUT"} {
			s.must(method, "a", "", "")
		}
		for page := (listPage{truncated: true, next: url.Values{}}); page.truncated; {
			page.next.Set("versions", "")
			page.next.Set("max-keys", "1")
			page = s.listPage(page.next)
			for _, r := range page.entries {
				s.must("DELETE", r.Key, "versionId="+r.ID, "")
			}
		}
		if left := s.listAll("versions"); len(left) > 0 {
			t.Errorf("the listing missed %v", left)
		}
	})
}

// A put by the Go client must not make paging lose versions, repeat them or go on forever.
func TestListVersionsAfterNativePut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.put("a", "x")
		s.setVersioning("Enabled")
		kept := s.put("a", "x")
		s.put("a", "x")
		_, err := s.session.Put(t.Context(), foci.Name{Bucket: sandboxBucket, Key: "a"}, strings.NewReader("x"), 1, client.PutOptions{})
		s.check(err)
		for range 2 {
			all := s.listAll("versions")
			if !slices.Contains(all, row{"Version", "a", kept, false}) {
				t.Fatalf("%v lacks version %s", all, kept)
			}
			(&listQuery{call: listVersionsCall, limit: 1}).verify(s, all)
			s.put("a", "x")
		}
	})
}

func TestListVersionsRefusesInvalidMarker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		if a := newSandbox(t).do("GET", "", "versions&key-marker=a&version-id-marker=x", ""); a.status != 400 {
			t.Errorf("%d %s, want 400", a.status, a.body)
		}
	})
}
