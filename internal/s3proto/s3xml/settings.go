package s3xml

import (
	"encoding/xml"
	"io"

	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Versioning is the response to GetBucketVersioning. Status is empty if versioning was never
// configured.
type Versioning struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ VersioningConfiguration"`
	Status  string   `xml:",omitempty"`
}

// The versioning states of a bucket. The state is "" if versioning was never configured.
const (
	Enabled   = "Enabled"
	Suspended = "Suspended"
)

// ReadVersioning reads the body of PutBucketVersioning.
func ReadVersioning(r io.Reader) (status string, err error) {
	mfa := ""
	err = read(r, "VersioningConfiguration", func(x *xml.Decoder, e *xml.StartElement) error {
		switch e.Name.Local {
		case "Status":
			return x.DecodeElement(&status, e)
		case "MfaDelete", "MFADelete":
			return x.DecodeElement(&mfa, e)
		}
		return errElement(e.Name, "VersioningConfiguration")
	})
	switch {
	case err != nil:
		return "", err
	case mfa == Enabled:
		return "", s3err.NotImplemented("MFA delete")
	case status != Enabled && status != Suspended, mfa != "" && mfa != "Disabled":
		return "", s3err.MalformedXML
	}
	return status, nil
}

// ACL is the response to GetBucketAcl and GetObjectAcl.
type ACL struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ AccessControlPolicy"`
	Owner   Owner
	Grants  []grant `xml:"AccessControlList>Grant"`
}

// grant is one permission of one grantee.
type grant struct {
	Grantee    grantee
	Permission string
}

// grantee is a client, identified by its name, or a group.
type grantee struct {
	Space       string `xml:"xmlns:xsi,attr"`
	Type        string `xml:"xsi:type,attr"`
	ID          string `xml:",omitempty"`
	DisplayName string `xml:",omitempty"`
	URI         string `xml:",omitempty"`
}

// NewACL returns an ACL document that gives the owner o full control, followed by the given grants.
func NewACL(o Owner, others iam.ACL) *ACL {
	const space = "http://www.w3.org/2001/XMLSchema-instance"
	a := &ACL{Owner: o, Grants: []grant{{grantee{space, "CanonicalUser", o.ID, o.DisplayName, ""}, iam.FullControl}}}
	for _, g := range others {
		to := grantee{Space: space, Type: "CanonicalUser", ID: g.Grantee, DisplayName: g.Grantee}
		if g.Grantee == iam.AllUsers {
			to = grantee{Space: space, Type: "Group", ID: "all-users", URI: g.Grantee}
		}
		a.Grants = append(a.Grants, grant{to, g.Permission})
	}
	return a
}

// maxGrants limits the number of grants in an ACL.
const maxGrants = 100

// ReadNewACL reads the body of PutBucketAcl or PutObjectAcl. It fails unless the document names the given
// owner, because an ACL cannot change the owner.
func ReadNewACL(r io.Reader, ownerID string) (iam.ACL, error) {
	acl, owner, err := readACL(r)
	if err == nil && owner.ID != ownerID {
		return nil, s3err.Argument("CanonicalUser/ID", owner.ID, "An ACL cannot change the owner. Set the owner's ID to %q.", ownerID)
	}
	return acl, err
}

// ReadACL reads a stored ACL and returns the grants to everyone except the owner.
func ReadACL(r io.Reader) (iam.ACL, error) {
	acl, _, err := readACL(r)
	return acl, err
}

func readACL(r io.Reader) (all iam.ACL, owner Owner, err error) {
	all = iam.ACL{}
	err = read(r, "AccessControlPolicy", func(x *xml.Decoder, e *xml.StartElement) error {
		switch e.Name.Local {
		case "Owner":
			return x.DecodeElement(&owner, e)
		case "AccessControlList":
			var list struct {
				Grant []struct {
					Grantee struct {
						Type    string `xml:"http://www.w3.org/2001/XMLSchema-instance type,attr"`
						ID, URI string
					}
					Permission string
				}
			}
			err := x.DecodeElement(&list, e)
			for _, g := range list.Grant {
				to := g.Grantee.ID
				if g.Grantee.Type == "Group" {
					to = g.Grantee.URI
				}
				if to == "" || g.Grantee.Type != "Group" && g.Grantee.Type != "CanonicalUser" || !iam.ValidPermission(g.Permission) || len(all) == maxGrants {
					return s3err.MalformedACL
				}
				if g.Grantee.Type == "Group" && to != iam.AllUsers {
					return s3err.NotImplemented("a grant to " + to)
				}
				if to != owner.ID {
					all = append(all, iam.Grant{Grantee: to, Permission: g.Permission})
				}
			}
			return err
		}
		return x.Skip()
	})
	if err == nil && owner.ID == "" {
		err = s3err.MalformedACL
	}
	return all, owner, err
}

// Ownership is the response to GetBucketOwnershipControls.
type Ownership struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ OwnershipControls"`
	Rule    struct{ ObjectOwnership string }
}

// The object ownership settings. All objects belong to the cluster, so the setting only determines
// whether a bucket and its objects may have ACLs.
const (
	Enforced  = "BucketOwnerEnforced"
	Preferred = "BucketOwnerPreferred"
	Writer    = "ObjectWriter"
)

// ReadOwnership reads the body of PutBucketOwnershipControls.
func ReadOwnership(r io.Reader) (string, error) {
	var all []string
	err := read(r, "OwnershipControls", func(x *xml.Decoder, e *xml.StartElement) error {
		var rule struct{ ObjectOwnership string }
		err := x.DecodeElement(&rule, e)
		all = append(all, rule.ObjectOwnership)
		return err
	})
	if err == nil && (len(all) != 1 || all[0] != Enforced && all[0] != Preferred && all[0] != Writer) {
		err = s3err.MalformedXML
	}
	if err != nil {
		return "", err
	}
	return all[0], nil
}

// PolicyStatus is the response to GetBucketPolicyStatus.
type PolicyStatus struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PolicyStatus"`
	IsPublic bool
}

// Attributes is the response to GetObjectAttributes.
type Attributes struct {
	XMLName      xml.Name     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ GetObjectAttributesResponse"`
	ETag         string       `xml:",omitempty"`
	Checksum     *Checksums   `xml:",omitempty"`
	ObjectParts  *ObjectParts `xml:",omitempty"`
	StorageClass string       `xml:",omitempty"`
	ObjectSize   *int64       `xml:",omitempty"`
}

// ObjectParts is one page of the parts of a multipart object.
type ObjectParts struct {
	TotalPartsCount      int `xml:"PartsCount"`
	PartNumberMarker     int
	NextPartNumberMarker int
	MaxParts             int
	IsTruncated          bool
	Parts                []ObjectPart `xml:"Part"`
}

// ObjectPart is one part in [ObjectParts].
type ObjectPart struct {
	PartNumber int
	Size       int64
	Checksums
}

// Versions is the response to ListObjectVersions.
type Versions struct {
	XMLName             xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListVersionsResult"`
	Name                string
	Prefix              string
	KeyMarker           string
	VersionIDMarker     string `xml:"VersionIdMarker"`
	NextKeyMarker       string `xml:",omitempty"`
	NextVersionIDMarker string `xml:"NextVersionIdMarker,omitempty"`
	MaxKeys             int
	Delimiter           string `xml:",omitempty"`
	EncodingType        string `xml:",omitempty"`
	IsTruncated         bool
	Entries             []VersionEntry
	CommonPrefixes      []Prefix
}

// VersionEntry holds either a version or a delete marker. They share one list because clients
// rely on their order in the document: by key, then newest first.
type VersionEntry struct {
	Version *Version
	Marker  *Marker
}

// MarshalXML implements [xml.Marshaler].
func (v VersionEntry) MarshalXML(x *xml.Encoder, _ xml.StartElement) error {
	if v.Marker != nil {
		return x.EncodeElement(v.Marker, xml.StartElement{Name: xml.Name{Local: "DeleteMarker"}})
	}
	return x.EncodeElement(v.Version, xml.StartElement{Name: xml.Name{Local: "Version"}})
}

// Version is a version of an object.
type Version struct {
	Object
	VersionID string `xml:"VersionId"`
	IsLatest  bool
}

// Marker is a delete marker.
type Marker struct {
	Key          string
	VersionID    string `xml:"VersionId"`
	IsLatest     bool
	LastModified Time
	Owner        *Owner
}
