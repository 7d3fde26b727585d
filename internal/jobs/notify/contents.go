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

// recognize makes e repeat the key's previous event, if an unversioned object has only new tags or a new ACL since that
// event. It stands in for [objmeta.Rewrite] below feature level 4. Otherwise a
// receiver that tags each new object would get a new event for its own tags, without end.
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
