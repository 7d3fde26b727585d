package importing

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

const publicPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::%s/%s*"]}]}`

// serve makes the source respond to a subresource that MinIO lacks.
func (s *scenario) serve(subresource, key, document string) *s3fault.Rule {
	asks := func(r *s3fault.Request) bool { return r.Key == key && r.URL.Query().Has(subresource) }
	return s.proxy.Inject(s3fault.Match{If: asks}, s3fault.Respond(http.StatusOK, document))
}

// wantSetting checks that a setting in Foci contains a text. An empty text means that the setting must be absent.
func (s *scenario) wantSetting(bucket, subresource, text string) {
	s.t.Helper()
	got, _, err := s.user.Call(s.t.Context(), http.MethodGet, "http://"+s.gateway+"/"+bucket+"?"+subresource, nil)
	if (err != nil) != (text == "") || !strings.Contains(string(got), text) {
		s.t.Errorf("the setting %s is %s (%v), want %q", subresource, got, err, text)
	}
}

func settings(s *scenario) {
	t, ctx, source := s.t, s.t.Context(), s.bucket+"/"+s.bucket
	s.from.create(false)
	s.from.put("www/index.html", "hello")
	must(t, s.from.SetBucketPolicy(ctx, s.bucket, fmt.Sprintf(publicPolicy, s.bucket, "www/")))
	must(t, s.from.SetBucketEncryption(ctx, s.bucket, sse.NewConfigurationSSES3()))
	must(t, s.from.SetBucketLifecycle(ctx, s.bucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{
		{ID: "logs", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: "logs/"}, Expiration: lifecycle.Expiration{Days: 30}},
	}}))
	set, err := tags.MapToBucketTags(map[string]string{"team": "web"})
	must(t, err)
	must(t, s.from.SetBucketTagging(ctx, s.bucket, set))
	const cors = `<CORSConfiguration><CORSRule><AllowedOrigin>https://%s.example</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>`
	s.serve("cors", "", fmt.Sprintf(cors, "source"))
	s.serve("website", "", `<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>`)

	s.runFrom(source, 0, "renamed", "--dry-run").lists(importer.Public, "", "renamed/www/* to everybody").lists(importer.Omitted, "", "website")
	if out := s.foci(t, "import", source, "renamed", "--dry-run"); !strings.Contains(out, "public       settings: ") || !strings.Contains(out, "dry run, nothing was changed; 1 bucket: 1 copied") {
		t.Errorf("the output is:\n%s", out)
	}
	s.runFrom(source, 0, "renamed").counts(summary{Copied: 1, Omitted: 1})
	for subresource, text := range map[string]string{"policy": ":::renamed/www/*", "cors": "source.example", "tagging": "web", "lifecycle": "Disabled", "encryption": "AES256"} {
		s.wantSetting("renamed", subresource, text)
	}

	must(t, s.from.SetBucketPolicy(ctx, s.bucket, ""))
	_, _, err = s.user.Call(ctx, http.MethodPut, "http://"+s.gateway+"/renamed?cors", fmt.Appendf(nil, cors, "foci"))
	must(t, err)
	s.from.put("refused", "x")
	refusal := s.proxy.Inject(s3fault.Match{Key: "refused"}, s3fault.Refuse)
	s.runFrom(source, 1, "renamed", "--enable-lifecycle").lists(importer.Kept, "", "CORS").lists(importer.Note, "", "stay disabled")
	for subresource, text := range map[string]string{"policy": "", "cors": "foci.example", "lifecycle": "Disabled"} {
		s.wantSetting("renamed", subresource, text)
	}
	refusal.Remove()
	s.runFrom(source, 0, "renamed", "--enable-lifecycle", "--overwrite")
	s.wantSetting("renamed", "lifecycle", "Enabled")
	s.wantSetting("renamed", "cors", "source.example")
}

// An import grants no access that the source does not grant.
func grants(s *scenario) {
	s.from.create(false)
	s.from.put("shared", "x")
	must(s.t, s.from.SetBucketPolicy(s.t.Context(), s.bucket, fmt.Sprintf(publicPolicy, s.bucket, "")))
	s.to.create(false)
	s.to.put("private", "Foci")
	const acl = `<AccessControlPolicy><Owner><ID>owner</ID></Owner><AccessControlList><Grant><Grantee>%s</Grantee><Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`
	s.serve("acl", "", fmt.Sprintf(acl, "<ID>owner</ID>"))
	s.serve("acl", "shared", fmt.Sprintf(acl, "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI>"))
	s.run(0, "--dry-run").lists(importer.Public, "shared", "READ to AllUsers")
	s.run(0).counts(summary{Copied: 1, Omitted: 2}).lists(importer.Omitted, "", "before the import").lists(importer.Omitted, "shared", "ACL")
	s.wantSetting(s.bucket, "policy", "")

	s.proxy.Inject(s3fault.Match{If: func(r *s3fault.Request) bool { return r.URL.Query().Has("publicAccessBlock") }}, s3fault.Refuse)
	s.runFrom(s.bucket+"/"+s.bucket, 0, "unblocked").lists(importer.Omitted, "", "public access block may forbid")
	s.wantSetting("unblocked", "policy", "")
}
