package identities

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// MaxExport limits the size of MinIO's archive, and of each file in the archive, in bytes.
const MaxExport = 64 << 20

// Export holds the identities of a MinIO server by name. It contains their secrets.
type Export struct {
	policies map[string]document
	users    map[string]sourceUser
	groups   map[string]sourceGroup
	keys     map[string]serviceAccount // keys holds the service accounts by access key.
	// The policy attachments also name LDAP users and groups, which the users and groups fields do not hold.
	userPolicies, groupPolicies, externalPolicies map[string]attachment
}

// document is a policy. Its statements are decoded one by one, so that an unknown element affects only its statement.
type document struct {
	Version   string
	Statement []json.RawMessage
}

// status is the state of a user, a group or a service account.
type status string

func (s status) isEnabled() bool { return s == "enabled" || s == "on" }

type sourceUser struct {
	SecretKey string
	Status    status
}

type sourceGroup struct {
	Members []string
	Status  status
}

// attachment lists the policies of a user or a group.
type attachment struct {
	Policy string // Policy separates the names with commas.
}

func (a attachment) names() (names []string) {
	for name := range strings.SplitSeq(a.Policy, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}

type serviceAccount struct {
	Parent, SecretKey, Name string
	Status                  status
	SessionPolicy           document
	// Expiration is zero or the start of 1970 if the account does not expire. It is nil in the exports of releases before
	// April 2024, although their accounts can expire.
	Expiration *time.Time
	// Claims lacks the claims about the inline policy in the exports of releases before September 2024.
	Claims map[string]any
}

// blankPolicy is the form in which MinIO stores the inline policies "{}" and "null". MinIO ignores a blank policy, whereas a
// policy with a version and without statements refuses everything.
const blankPolicy = `{"Version":"","Statement":null}`

// inherits reports whether the account has all the access of its parent, because its inline policy is absent or blank.
func (a *serviceAccount) inherits() bool {
	if len(a.SessionPolicy.Statement) > 0 {
		return false
	}
	kind, hasClaims := a.Claims["sa-policy"]
	if !hasClaims {
		return a.SessionPolicy.Version == ""
	}
	return kind == "inherited-policy" || a.Claims["sessionPolicy-extracted"] == blankPolicy
}

// isExternal reports whether the parent comes from LDAP or OpenID. Such a parent is unrelated to a MinIO user of the same name.
func (a *serviceAccount) isExternal() bool {
	return a.Claims["ldapUser"] != nil || a.Claims["sub"] != nil
}

// expiry returns the zero time if the account does not expire. The details function is [Options.AccountDetails] for the
// account. It is called only if the export lacks the expiry.
func (a *serviceAccount) expiry(details func() ([]byte, error)) (time.Time, error) {
	expiration := a.Expiration
	if expiration == nil {
		text, err := details()
		if err != nil {
			return time.Time{}, err
		}
		var info struct {
			ParentUser string
			Expiration *time.Time
		}
		if json.Unmarshal(text, &info) != nil || info.ParentUser == "" {
			return time.Time{}, errors.New("the response has an unknown format")
		}
		expiration = info.Expiration
	}
	if expiration == nil || expiration.Unix() <= 0 {
		return time.Time{}, nil
	}
	return expiration.UTC(), nil
}

// Parse reads the ZIP archive of MinIO's call export-iam. It refuses an incomplete archive, in which a Deny could be missing.
func Parse(archive []byte) (*Export, error) {
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return nil, fmt.Errorf("the export is not a ZIP archive: %w", err)
	}
	return parseFiles(func(name string) ([]byte, error) {
		f, err := files.Open("iam-assets/" + name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return io.ReadAll(io.LimitReader(f, MaxExport+1))
	})
}

func parseFiles(read func(name string) ([]byte, error)) (*Export, error) {
	e := new(Export)
	for _, file := range []struct {
		name string
		into any
	}{
		{"policies.json", &e.policies},
		{"users.json", &e.users},
		{"groups.json", &e.groups},
		{"svcaccts.json", &e.keys},
		{"user_mappings.json", &e.userPolicies},
		{"group_mappings.json", &e.groupPolicies},
		{"stsuser_mappings.json", &e.externalPolicies},
	} {
		text, err := read(file.name)
		switch {
		case err != nil:
			return nil, fmt.Errorf("cannot read %s in the export: %w", file.name, err)
		case len(text) > MaxExport:
			return nil, fmt.Errorf("%s in the export has more than %d bytes", file.name, MaxExport)
		case json.Unmarshal(text, file.into) != nil: // The decoder's error could quote a secret.
			return nil, fmt.Errorf("%s in the export has an unknown format", file.name)
		}
	}
	return e, nil
}
