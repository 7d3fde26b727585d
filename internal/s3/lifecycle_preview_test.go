package s3

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// runRulesAsPreviewed is like runRulesAfter, and checks that the run deletes exactly what a preview of
// the given configuration has listed.
func (s *sandbox) runRulesAsPreviewed(days int, configuration string) {
	s.t.Helper()
	rules, err := s3xml.ReadLifecycle(strings.NewReader(configuration))
	s.check(err)
	s.advance(days)
	everything := func() (all []string) {
		for _, r := range slices.Concat(s.listAll("versions"), s.listAll("uploads")) {
			all = append(all, r.Key+" "+r.ID+" "+r.Kind)
		}
		return all
	}
	before := everything()
	var listed []string
	b := lifecycle.Bucket{Name: sandboxBucket, Session: s.session, Now: s.now()}
	s.check(b.Preview(s.server.running, rules, func(d lifecycle.Deletion) error {
		if text := previewedRow(d); slices.Contains(before, text) {
			listed = append(listed, text)
		} else if d.Action != lifecycle.AddMarker && d.Action != lifecycle.DeleteMarker { // A later rule may remove an added marker.
			s.t.Errorf("the preview lists %+v, which is not in %v", d, before)
		}
		return nil
	}))
	s.runRulesAfter(0)
	after := everything()
	deleted := slices.DeleteFunc(slices.Clone(before), func(text string) bool { return slices.Contains(after, text) })
	// An added null marker looks like the null marker that it replaces.
	listed = slices.DeleteFunc(listed, func(text string) bool {
		return strings.HasSuffix(text, " null DeleteMarker") && slices.Contains(after, text)
	})
	slices.Sort(listed)
	if slices.Sort(deleted); !slices.Equal(slices.Compact(listed), deleted) {
		s.t.Fatalf("the preview listed %q, and the run deleted %q", listed, deleted)
	}
}

// previewedRow returns the key, ID and XML element of the listing entry that an action deletes.
func previewedRow(d lifecycle.Deletion) string {
	return d.Key + " " + map[lifecycle.Action]string{
		lifecycle.DeleteObject: "null Version", lifecycle.DeleteVersion: d.ID + " Version",
		lifecycle.DeleteMarker: d.ID + " DeleteMarker", lifecycle.AbortUpload: d.ID + " Upload",
	}[d.Action]
}
