package reserved

import "encoding/json"

// versionFields are the fields in which the gateway stores an object's S3 version ID and age.
var versionFields = []string{"version", "written", "written_for", "long_key"}

// CopiedMeta returns the metadata for a copy of an object. A copy is a new version, so it must
// not inherit the version ID or the age of its source. Metadata that the gateway did not write
// is returned unchanged.
func CopiedMeta(meta []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(meta, &fields) != nil || !fromGateway(fields) {
		return meta
	}
	before := len(fields)
	for _, name := range versionFields {
		delete(fields, name)
	}
	if len(fields) == before {
		return meta
	}
	rest, _ := json.Marshal(fields) // the fields were valid JSON
	return rest
}

func fromGateway(fields map[string]json.RawMessage) bool {
	return fields["written_for"] != nil || fields["md5"] != nil || fields["etag"] != nil
}
