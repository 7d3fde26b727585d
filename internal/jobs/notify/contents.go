package notify

import (
	"encoding/json"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// content is the content that the latest event of a key has reported.
type content struct {
	sum   id // sum covers all attributes except the tags and the ACL.
	write foci.Version
}

// recognize gives e the identity of the key's previous event, if only the tags or the ACL of an unversioned object have
// changed since that event. Below feature level 4, such a write has no [objmeta.Rewrite], and a receiver that tags each new
// object would otherwise loop.
func (h *history) recognize(e *event, o *client.ChangeOutcome) {
	key, a := idOf(e.key), objmeta.Decode(o.Version.Meta)
	h.mu.Lock()
	defer h.mu.Unlock()
	last, known := h.contents.get(key)
	if !o.Exists || a.Written == 0 || a.Size == nil || *a.Size != o.Version.Size {
		if known {
			h.contents.set(key, content{})
		}
		return
	}
	a.Tags, a.ACL = "", ""
	attributes, _ := json.Marshal(a) // The attributes were decoded from JSON.
	sum := idOf(string(attributes))
	if last.sum == sum && len(o.Earlier) > 0 {
		e.write, e.time = last.write, time.Unix(0, last.write.Time)
	}
	h.contents.set(key, content{sum, e.write})
}
