package bucketadmin

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// PublicFolders edits the statements of a bucket's policy that let everybody read the objects of one folder. A folder is
// a prefix that ends with a slash, or the empty prefix for the whole bucket. All other statements are kept as they are.
type PublicFolders struct {
	// Version is the version of the policy that was read. A change fails with PreconditionFailed if the policy has changed.
	Version foci.Version
	// Restricted reports that the public access block disables all public statements.
	Restricted bool

	permissions Permissions
	blocked     bool // blocked reports that the public access block refuses a public policy.
	editable    bool // editable reports that saving the policy again preserves the meaning of its statements.
	hasDeny     bool // hasDeny reports that the policy denies something, even if no decoded statement does.
	policy      policyDocument
}

// policyDocument is a policy whose statements are not interpreted.
type policyDocument struct {
	Version   string            `json:",omitempty"`
	ID        json.RawMessage   `json:"Id,omitempty"`
	Statement []json.RawMessage `json:"Statement"`
}

// variablesVersion is the version of the policy language in which a resource can escape special characters.
const variablesVersion = "2012-10-17"

// PublicFolders corresponds to GetBucketPolicy.
func (p Permissions) PublicFolders(ctx context.Context) (*PublicFolders, error) {
	text, version, err := p.read(ctx, "GetBucketPolicy", catalog.Policy)
	if err != nil {
		return nil, err
	}
	p.catalog.Forget(p.bucket, catalog.PublicAccessBlock)
	block, err := p.catalog.PublicAccessBlock(ctx, p.bucket)
	if err != nil {
		return nil, err
	}
	f := &PublicFolders{Version: version, Restricted: block.RestrictPublicBuckets, permissions: p, blocked: block.BlockPublicPolicy}
	if len(text) == 0 {
		f.policy.Version, f.editable = variablesVersion, true
		return f, nil
	}
	p.catalog.Forget(p.bucket, catalog.Policy)
	stored, err := p.catalog.Policy(ctx, p.bucket)
	f.editable = f.policy.decode(iam.TrimPolicy(text)) && !stored.Degraded()
	f.hasDeny = stored.HasDeny()
	return f, err
}

// decode reports whether the text is a policy. Its member Statement is either a list or a single statement.
func (d *policyDocument) decode(text []byte) bool {
	var parts struct {
		Version       string
		ID, Statement json.RawMessage
	}
	if json.Unmarshal(text, &parts) != nil {
		return false
	}
	d.Version, d.ID = parts.Version, parts.ID
	if bytes.HasPrefix(parts.Statement, []byte("{")) {
		d.Statement = []json.RawMessage{parts.Statement}
		return true
	}
	return json.Unmarshal(parts.Statement, &d.Statement) == nil
}

var (
	escapeResource   = strings.NewReplacer("*", "${*}", "?", "${?}", "$", "${$}")
	unescapeResource = strings.NewReplacer("${*}", "*", "${?}", "?", "${$}", "$")
)

func (f *PublicFolders) bucketResource() string { return "arn:aws:s3:::" + f.permissions.bucket + "/" }

// resourceOf returns the resource that matches exactly the objects of a folder. It reports false if the policy's language
// cannot express that resource.
func (f *PublicFolders) resourceOf(folder string) (string, bool) {
	if f.policy.Version == variablesVersion {
		return f.bucketResource() + escapeResource.Replace(folder) + "*", true
	}
	return f.bucketResource() + folder + "*", !strings.ContainsAny(folder, "*?")
}

// publicResources returns the resources of a statement that lets everybody read objects. It returns nil if the statement
// does anything else.
func publicResources(statement json.RawMessage) []any {
	var members map[string]any
	if json.Unmarshal(statement, &members) != nil {
		return nil
	}
	resources, isList := members["Resource"].([]any)
	if !isList {
		resources = []any{members["Resource"]}
	}
	delete(members, "Sid")
	delete(members, "Resource")
	if principal, ok := members["Principal"].(map[string]any); ok && len(principal) == 1 {
		members["Principal"] = principal["AWS"]
	}
	for name, value := range members {
		if list, ok := value.([]any); ok && len(list) == 1 {
			members[name] = list[0]
		}
	}
	if !reflect.DeepEqual(members, map[string]any{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}) {
		return nil
	}
	return resources
}

// folderOf returns the folder whose objects a resource matches exactly, or false.
func (f *PublicFolders) folderOf(value any) (string, bool) {
	written, _ := value.(string)
	folder := strings.TrimSuffix(strings.TrimPrefix(written, f.bucketResource()), "*")
	if f.policy.Version == variablesVersion {
		folder = unescapeResource.Replace(folder)
	}
	resource, ok := f.resourceOf(folder)
	return folder, ok && folder == asFolder(folder) && resource == written
}

// asFolder ends a prefix with a slash. Otherwise the prefix "photos" would also publish "photos-private/".
func asFolder(prefix string) string {
	if prefix == "" || strings.HasSuffix(prefix, "/") {
		return prefix
	}
	return prefix + "/"
}

// All returns the folders that have a statement, in the order of their names.
func (f *PublicFolders) All() (folders []string) {
	for _, s := range f.policy.Statement {
		for _, resource := range publicResources(s) {
			if folder, ok := f.folderOf(resource); ok {
				folders = append(folders, folder)
			}
		}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// CheckAdd fails if the policy or the public access block does not allow a folder to become public.
func (f *PublicFolders) CheckAdd(prefix string) error {
	switch _, expressible := f.resourceOf(asFolder(prefix)); {
	case f.blocked || f.Restricted:
		return foci.Errorf(foci.PreconditionFailed, "the public access block of bucket %s forbids public access; turn off BlockPublicPolicy and RestrictPublicBuckets first", f.permissions.bucket)
	case !f.editable:
		return catalog.ErrNotEditable
	case !expressible:
		return foci.Errorf(foci.Invalid, "the bucket's policy would take the * or ? in the folder's name for a wildcard; set the policy's Version to %s first", variablesVersion)
	}
	return nil
}

// Add adds the statement for a folder, unless the policy has that statement. It corresponds to PutBucketPolicy.
func (f *PublicFolders) Add(ctx context.Context, prefix string) error {
	if err := f.CheckAdd(prefix); err != nil || slices.Contains(f.All(), asFolder(prefix)) {
		return err
	}
	resource, _ := f.resourceOf(asFolder(prefix))
	statement, err := json.Marshal(struct{ Effect, Principal, Action, Resource string }{"Allow", "*", "s3:GetObject", resource})
	if err != nil {
		return err
	}
	text, err := f.encode(append(slices.Clone(f.policy.Statement), statement))
	if err != nil {
		return err
	}
	return f.permissions.SetPolicy(ctx, text, &f.Version)
}

// without returns a statement that does not publish a folder, or nil if nothing remains of the statement.
func (f *PublicFolders) without(statement json.RawMessage, folder string) json.RawMessage {
	resources := publicResources(statement)
	others := slices.DeleteFunc(slices.Clone(resources), func(resource any) bool {
		published, ok := f.folderOf(resource)
		return ok && published == folder
	})
	switch len(others) {
	case len(resources):
		return statement
	case 0:
		return nil
	}
	var members map[string]any
	_ = json.Unmarshal(statement, &members) // publicResources has decoded the statement.
	members["Resource"] = others
	statement, _ = json.Marshal(members) // The values come from JSON.
	return statement
}

// Remove removes a folder from the statements that publish it. It corresponds to PutBucketPolicy, or to
// DeleteBucketPolicy if no statement remains.
func (f *PublicFolders) Remove(ctx context.Context, prefix string) error {
	var rest []json.RawMessage
	for _, s := range f.policy.Statement {
		if s = f.without(s, asFolder(prefix)); s != nil {
			rest = append(rest, s)
		}
	}
	switch {
	case !slices.Contains(f.All(), asFolder(prefix)):
		return foci.Errorf(foci.NotFound, "the policy of bucket %s has no statement for this folder", f.permissions.bucket)
	case len(rest) == 0 && !f.hasDeny:
		return f.permissions.RemovePolicy(ctx, &f.Version)
	}
	if err := f.permissions.Check(ctx, "PutBucketPolicy"); err != nil {
		return err
	}
	text, err := f.encode(rest)
	if err != nil {
		return err
	}
	return f.permissions.translate(f.permissions.catalog.CutPolicy(ctx, f.permissions.bucket, text, f.Version))
}

// encode returns the policy with the given statements.
func (f *PublicFolders) encode(statements []json.RawMessage) ([]byte, error) {
	next := f.policy
	next.Statement = statements
	var text bytes.Buffer
	for _, indent := range []string{"  ", ""} { // A policy that is too large with indentation may fit without indentation.
		text.Reset()
		e := json.NewEncoder(&text)
		e.SetEscapeHTML(false)
		e.SetIndent("", indent)
		if err := e.Encode(next); err != nil {
			return nil, err
		}
		if text.Len() <= iam.MaxPolicy {
			break
		}
	}
	return text.Bytes(), nil
}
