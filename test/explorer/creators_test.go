package explorer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/client"
)

// visitor reaches the cluster under test through one gateway. Any goroutine may use a visitor.
type visitor struct {
	*life
	gateway  *machine
	config   client.Config
	foci     commander
	defaults *defaults
}

func (l *life) visit(m *machine) visitor {
	s := l.site
	return visitor{l, m, client.Config{Network: s.operator, Remotes: s.remotes(), Credential: s.credential()}, s.commander(), &s.defaults}
}

func (v visitor) run(ctx context.Context, args ...string) error {
	_, err := v.foci(ctx, "", args...)
	return err
}

// creator is a front end that creates buckets.
type creator struct {
	name     string
	features feature // features lists the settings that a request can have.
	// isStrict reports that a success proves that the request has created the bucket. Other creators accept or change an
	// existing bucket.
	isStrict bool
	create   func(v visitor, ctx context.Context, name string, s spec) error
}

const (
	formFeatures     = placed | locked | retained | encrypted | compressed
	declaredFeatures = formFeatures | versioned | limited | documents
)

var (
	byS3          = creator{"s3", locked, false, visitor.createByS3}
	byCommand     = creator{"command", formFeatures, true, visitor.createByCommand}
	byConsole     = creator{"console", formFeatures, true, visitor.createByConsole}
	byAPI         = creator{"api", declaredFeatures, true, visitor.createByAPI}
	byDeclaration = creator{"declaration", declaredFeatures, false, visitor.createByDeclaration}
	byFirstWrite  = creator{"first-write", 0, false, visitor.createByWriting}
	byFileSystem  = creator{"file-system", placed | encrypted | compressed | limited | holdsFiles, true, visitor.createByCommand}
)

func (v visitor) createByS3(ctx context.Context, name string, s spec) error {
	c := v.gateway.s3(adminUser)
	defer c.close()
	return c.core.MakeBucket(ctx, name, minio.MakeBucketOptions{ObjectLocking: s.has(locked)})
}

func (v visitor) createByCommand(ctx context.Context, name string, s spec) error {
	args := []string{"bucket", "create", name, "--yes"}
	if s.has(holdsFiles) {
		args[0] = "fs"
	}
	if s.redundancy != "" {
		args = append(args, redundancyFlag(s.redundancy))
	}
	for f, flag := range map[feature]string{
		locked: "--object-lock", retained: "--default-retention=governance:1d", encrypted: "--encrypt", compressed: "--compress=all",
		limited: fmt.Sprint("--quota=", quotaBytes),
	} {
		if s.has(f) {
			args = append(args, flag)
		}
	}
	return v.run(ctx, args...)
}

// firstKey is the key of the object with which a write creates its bucket.
const firstKey = scratchPrefix + "first"

func (v visitor) createByWriting(ctx context.Context, name string, _ spec) error {
	return v.run(ctx, "put", name+"/"+firstKey)
}

var (
	csrfField = regexp.MustCompile(`name="csrf" value="([^"]*)"`)
	codeField = regexp.MustCompile(`name="erasure"[^>]* value="([^"]*)"`)
)

func (v visitor) createByConsole(ctx context.Context, name string, s spec) error {
	b, err := v.gateway.logIn(ctx)
	if err != nil {
		return err
	}
	defer b.CloseIdleConnections()
	page, err := b.load(ctx, http.MethodGet, "/buckets/new", nil)
	if err != nil {
		return err
	}
	form := url.Values{"bucket": {name}, "csrf": {csrfField.FindStringSubmatch(page)[1]}, "confirmed": {"yes"}}
	switch shown := codeField.FindStringSubmatch(page); {
	case isCode(s.redundancy):
		form.Set("erasure", s.redundancy)
	case s.redundancy != "":
		form.Set("replicas", s.redundancy)
	case shown != nil: // The form starts with the default code.
		form.Set("erasure", strings.ReplaceAll(shown[1], "&#43;", "+"))
	}
	for f, fields := range map[feature]map[string]string{
		locked: {"lock": "on", "typed": name}, retained: {"mode": "governance", "period": "1", "unit": "d"},
		encrypted: {"encryption": "default"}, compressed: {"compress": "all"},
	} {
		for field, value := range fields {
			if s.has(f) {
				form.Set(field, value)
			}
		}
	}
	page, err = b.load(ctx, http.MethodPost, "/buckets/new", form)
	if err == nil && strings.HasSuffix(b.path, "/buckets/new") { // A success leads to the page of the bucket.
		return fmt.Errorf("the console shows the form again: %s", textOf(page))
	}
	return err
}

// declared returns the fields of a bucket in a declaration, or in a request of the API.
func (s spec) declared(name string) map[string]any {
	type object = map[string]any
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::` + name + `/frozen/*"}]}`
	fields := object{}
	for f, field := range map[feature]struct {
		name  string
		value any
	}{
		versioned: {"versioning", "enabled"}, locked: {"object_lock", true}, retained: {"default_retention", "governance:1d"},
		encrypted: {"encryption", "default"}, compressed: {"compress", "all"}, limited: {"quota", object{"bytes": "1GiB"}},
		tagged: {"tags", object{"team": "a"}}, guarded: {"policy", policy},
		crossOrigin: {"cors", []object{{"origins": []string{"https://example.org"}, "methods": []string{"GET"}}}},
	} {
		if s.has(f) {
			fields[field.name] = field.value
		}
	}
	if n, err := strconv.Atoi(s.redundancy); err == nil {
		fields["replicas"] = n
	} else if s.redundancy != "" {
		fields["erasure"] = s.redundancy
	}
	return fields
}

func encode(v any) []byte {
	text, err := json.Marshal(v)
	must(err)
	return text
}

func (v visitor) createByDeclaration(ctx context.Context, name string, s spec) error {
	declaration := encode(map[string]any{"buckets": map[string]any{name: s.declared(name)}})
	_, err := v.foci(ctx, string(declaration), "apply", "-f", "-", "--accept-risks", "--yes")
	return err
}

func (v visitor) createByAPI(ctx context.Context, name string, s spec) error {
	fields := s.declared(name)
	fields["name"] = name
	b := v.gateway.newBrowser()
	defer b.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, b.origin+"/api/v1/buckets?accept_risks=true", bytes.NewReader(encode(fields)))
	must(err)
	request.Header = http.Header{"Authorization": {"Bearer " + v.token}, "Content-Type": {"application/json"}}
	_, err = b.send(request)
	return err
}

// remove empties a bucket or a file system, and removes it.
func (v visitor) remove(ctx context.Context, name string, s spec, usesS3 bool) error {
	if s.has(holdsFiles) {
		return v.run(ctx, "fs", "rm", name, "--yes")
	}
	c := v.gateway.s3(adminUser)
	defer c.close()
	items, err := c.list(ctx, name, minio.ListObjectsOptions{WithVersions: true})
	for _, item := range items {
		o := minio.RemoveObjectOptions{VersionID: item.VersionID, GovernanceBypass: s.has(retained)}
		err = errors.Join(err, c.core.RemoveObject(ctx, name, item.Key, o))
	}
	switch {
	case err != nil:
		return err
	case usesS3:
		return c.core.RemoveBucket(ctx, name)
	}
	return v.run(ctx, "bucket", "rm", name)
}

// store writes an object through S3, and returns its value.
func (v visitor) store(name, key string, size int) (value string, err error) {
	size = v.model.newSize(size)
	value = strconv.Itoa(size)
	return value, withUser(v.gateway, adminUser, func(ctx context.Context, c *s3Client) error {
		b := &bucket{bucketPlan: bucketPlan{Name: name, IsLocked: true}} // An upload to a locked bucket needs an MD5 sum.
		_, err := c.putWhole(ctx, b, key, contentOf(size), minio.PutObjectOptions{UserMetadata: map[string]string{valueHeader: value}})
		return err
	})
}

// checkObjects checks the values of a bucket's keys. A key with the value "" must have no version.
func (v visitor) checkObjects(name string, values map[string]string) error {
	return withUser(v.gateway, adminUser, func(ctx context.Context, c *s3Client) error {
		for key, want := range values {
			got, _, err := c.fetch(ctx, name, key, "")
			if err != nil {
				return err
			}
			if got != want {
				c.fail("history", "%s/%s has the value %q instead of %q", name, key, got, want)
			}
		}
		items, err := c.list(ctx, name, minio.ListObjectsOptions{WithVersions: true})
		for _, item := range items {
			if value, isKnown := values[item.Key]; isKnown && value == "" {
				c.fail("listing", "%s lists the key %s of a removed bucket", name, item.Key)
			}
		}
		return err
	})
}
