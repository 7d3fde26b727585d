package notify

import "encoding/json"

// MarshalJSON gives every object with a size the field eTag, even if the ETag is unknown. AWS's Powertools parser for
// Python requires both size and eTag in every event except a removal.
func (o objectEntity) MarshalJSON() ([]byte, error) {
	type fields objectEntity // This type lacks the method.
	if o.Size == nil {
		return json.Marshal(fields(o))
	}
	return json.Marshal(struct {
		fields
		ETag string `json:"eTag"`
	}{fields(o), o.ETag})
}
