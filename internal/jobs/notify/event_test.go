package notify

import (
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/remote/job"
)

// AWS's Powertools parsers need an IP address in every event, and a size and an ETag unless the event is a removal.
func TestEventsSuitStrictParsers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		event
		size, etag any
	}{
		{event{name: notification.Put, size: new(int64(7)), etag: "e"}, 7.0, "e"},
		{event{name: notification.Put, size: new(int64(7))}, 7.0, ""},
		{event{name: notification.Put}, 0.0, ""},
		{event{name: notification.Gap}, 0.0, ""},
		{event{name: notification.Delete}, nil, nil},
		{event{name: notification.MarkerCreated}, nil, nil},
	} {
		var m struct {
			Records []struct {
				RequestParameters struct{ SourceIPAddress string }
				S3                struct{ Object map[string]any }
			}
		}
		body := c.encode(&job.Job{Bucket: "photos"}, &notification.Rule{ID: "rule"})
		check(t, json.Unmarshal(body, &m))
		r := m.Records[0]
		address, err := netip.ParseAddr(r.RequestParameters.SourceIPAddress)
		if err != nil || !address.Is4() || r.S3.Object["size"] != c.size || r.S3.Object["eTag"] != c.etag {
			t.Errorf("want an IPv4 address, the size %v and the ETag %#v in %s", c.size, c.etag, body)
		}
	}
}
