package reserved

import "encoding/json"

// versionFields are the fields in which the gateway stores an object's S3 version ID and age.
var versionFields = []string{"version", "written", "written_for", "long_key"}

// aclField holds an object's own ACL, and privateACL is its value for an ACL without grants.
const (
	aclField   = "s3_acl"
	privateACL = `"private"`
)

// CopiedMeta returns the metadata for a copy of an object. A copy is a new version, so it must not inherit the version
// ID or the age of its source. If the source has its own ACL, the copy gets a private ACL. Keeping the source's grants
// could make the copy public, and so could falling back to the ACL of the copy's bucket. Metadata that the gateway did
// not write is returned unchanged.
func CopiedMeta(meta []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(meta, &fields) != nil {
		return meta
	}
	before := len(fields)
	if fromGateway(fields) {
		for _, name := range versionFields {
			delete(fields, name)
		}
	}
	if acl := fields[aclField]; acl != nil && string(acl) != privateACL {
		fields[aclField] = json.RawMessage(privateACL)
	} else if len(fields) == before {
		return meta
	}
	rest, _ := json.Marshal(fields) // the fields were valid JSON
	return rest
}

func fromGateway(fields map[string]json.RawMessage) bool {
	return fields["written_for"] != nil || fields["md5"] != nil || fields["etag"] != nil
}
