package destination

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestValidate(t *testing.T) {
	ca := authtest.Authority(t, auth.Key{1})
	cert, key := string(ca.Cert()), string(checked(ca.Key())(t))
	for _, c := range []struct {
		d    Destination
		want string // want is a part of the error, or empty if the definition is valid.
	}{
		{Destination{Kind: S3, Address: "https://s3.example:9000/", Region: "eu-1", Addressing: PathStyle, CA: cert}, ""},
		{Destination{Kind: S3, Address: "http://[::1]:9000", Users: []string{"ann"}, Buckets: []string{"photos"}}, ""},
		{Destination{Kind: Foci, Address: "a.example:1025,srv:foci.example", Cluster: "dr", Stay: true}, ""},
		{Destination{Kind: Webhook, Address: "https://h.example/a,b?c=d", CA: cert}, ""},
		{Destination{Kind: NATS, Address: "tls://a.example,tls://b.example:4222", Subject: "foci.events", CA: cert}, ""},
		{Destination{Kind: "ftp", Address: "ftp://h.example"}, "kind"},
		{Destination{Kind: S3, Address: "s3.example"}, "without a bucket"},
		{Destination{Kind: S3, Address: "https://s3.example/bucket"}, "without a bucket"},
		{Destination{Kind: S3, Address: "https://s3.example:99999"}, "not valid"},
		{Destination{Kind: S3, Address: "https://ann:hunter2@s3.example"}, "password"},
		{Destination{Kind: NATS, Address: "nats://a.example,nats://ann:hunter2@b.example", Subject: "s"}, "address"},
		{Destination{Kind: Webhook, Address: "file:///etc/hosts"}, "not valid"},
		{Destination{Kind: Webhook, Address: "https://h.example/\u202e"}, "not valid"},
		{Destination{Kind: Foci, Address: "a.example:1025,"}, "not valid"},
		{Destination{Kind: Webhook, Address: "https://h.example", Region: "eu-1"}, "a region applies only"},
		{Destination{Kind: S3, Address: "https://h.example", Subject: "s"}, "a subject applies only"},
		{Destination{Kind: S3, Address: "https://h.example", Addressing: "dns"}, "addressing"},
		{Destination{Kind: NATS, Address: "nats://h.example"}, "subject"},
		{Destination{Kind: NATS, Address: "nats://h.example", Subject: "a.>"}, "subject"},
		{Destination{Kind: NATS, Address: "nats://h.example", Subject: "$JS.API.STREAM.PURGE.s"}, "subject"},
		{Destination{Kind: S3, Address: "http://h.example", CA: cert}, "does not use TLS"},
		{Destination{Kind: NATS, Address: "tls://a.example,nats://b.example", Subject: "s", CA: cert}, "does not use TLS"},
		{Destination{Kind: S3, Address: "https://h.example", CA: cert + key}, "no private key"},
		{Destination{Kind: S3, Address: "https://h.example", CA: "text"}, "PEM"},
		{Destination{Kind: S3, Address: "https://h.example", CA: cert + cert[:len(cert)/2]}, "PEM"},
		{Destination{Kind: S3, Address: "https://h.example", Users: []string{""}}, "name"},
		{Destination{Kind: S3, Address: "https://h.example", Buckets: []string{"foci.s3"}}, "foci."},
	} {
		c.d.Name = "d"
		err := c.d.Validate()
		if text := fmt.Sprint(err); (err == nil) != (c.want == "") || !strings.Contains(text, c.want) || strings.Contains(text, "hunter2") {
			t.Errorf("%s %s: %v, want %q", c.d.Kind, c.d.Address, err, c.want)
		}
	}
	for _, name := range []string{"", "-a", "..", "a/b", "a:b", "ä", strings.Repeat("a", MaxName+1)} {
		wantKind(t, foci.Invalid, CheckName(name))
	}
}

func TestPermit(t *testing.T) {
	private, shared := Destination{}, Destination{Users: []string{"ann"}, Buckets: []string{"photos"}}
	check(t, private.Permit("root", checked(rights.Parse("admin"))(t), "docs"))
	wantKind(t, foci.Denied, private.Permit("ann", rights.Data(), "photos"))
	check(t, shared.Permit("ann", rights.Rights{}, "docs"))
	check(t, shared.Permit("bob", rights.Rights{}, "photos"))
	wantKind(t, foci.Denied, shared.Permit("bob", rights.Data(), "docs"))
	wantKind(t, foci.Denied, shared.Permit("photos", rights.Data(), "ann"))
	wantKind(t, foci.Denied, shared.Permit("", rights.Rights{}, ""))
}

func TestParseSecret(t *testing.T) {
	pair := Secret{AccessKey: "AK", SecretKey: "hunter2=="}
	creds := "-----BEGIN NATS USER JWT-----\nhunter2\n-----BEGIN USER NKEY SEED-----\nSU\n"
	for _, c := range []struct {
		kind Kind
		text string
		want Secret // want is zero if the text is refused.
	}{
		{S3, "AK\nhunter2==", pair},
		{S3, "\ufeff\r\n AK \r\n\r\nhunter2==\r\n\r\n", pair},
		{S3, "\xff\xfeA\x00K\x00\r\x00\n\x00S\x00", Secret{AccessKey: "AK", SecretKey: "S"}},
		{S3, "AK\nS\nT\n", Secret{AccessKey: "AK", SecretKey: "S", Token: "T"}},
		{S3, "# keys\n[default]\naws_access_key_id = AK\naws_secret_access_key = hunter2==\n", pair},
		{S3, "export AWS_SECRET_ACCESS_KEY='hunter2=='\nexport AWS_ACCESS_KEY_ID=\"AK\"\n", pair},
		{S3, "access_key AK\nsecret_key hunter2==\n", pair},
		{S3, "aws_access_key_id = \"AK\" ; old\naws_secret_access_key = hunter2== # new\n", pair},
		{S3, "[a]\naws_access_key_id=A\naws_secret_access_key=hunter2\n[b]\naws_access_key_id=B\n", Secret{}},
		{S3, "aws_secret_access_key=hunter2\n", Secret{}},
		{S3, "\ufeffAccess key ID,Secret access key\r\nAK,hunter2==\r\n", pair},
		{S3, "User name,Password,Access key ID,Secret access key,Console login link\nann,\"a,b\",AK,hunter2==,https://h.example\n", pair},
		{S3, "\"Access Key Id\";\"Secret Access Key\"\n\"AK\";\"hunter2==\"", pair},
		{S3, "sep=,\nAccess key ID,Secret access key\nAK,hunter2==\n", pair},
		{S3, "# Access key ID, Secret access key\n[default]\naws_access_key_id = AK\naws_secret_access_key = hunter2==\n", pair},
		{S3, "Our keys;\n;\nAccess key ID;Secret access key\n;\nAK;hunter2==\n;\n", pair},
		{S3, "User name,Secret access key\nann,hunter2\n", Secret{}},
		{S3, "Access key ID,Secret access key\nA,hunter2\nB,hunter2\n", Secret{}},
		{S3, "Access key ID,Secret access key\nhunter2\n", Secret{}},
		{S3, "Access key ID,Secret access key\n", Secret{}},
		{S3, "User name,Password,Console sign-in URL\nann,hunter2,https://h.example\n", Secret{}},
		{S3, "hunter2", Secret{}},
		{S3, "\n\n", Secret{}},
		{Webhook, "hunter2-hunter2-hunter2\r\n", Secret{SigningKey: "hunter2-hunter2-hunter2"}},
		{Webhook, "hunter2", Secret{}},
		{Webhook, "hunter2-hunter2-hunter2\nAuthorization: Bearer a.b\n", Secret{SigningKey: "hunter2-hunter2-hunter2", Authorization: "Bearer a.b"}},
		{Webhook, "authorization:Basic YQ==\r\n\r\nhunter2-hunter2-hunter2", Secret{SigningKey: "hunter2-hunter2-hunter2", Authorization: "Basic YQ=="}},
		{Webhook, "Authorization: Bearer hunter2-hunter2-hunter2", Secret{}},
		{Webhook, "hunter2-hunter2-hunter2\nAuthorization:", Secret{}},
		{Webhook, "hunter2-hunter2-hunter2\nAuthorization: a\rHost: hunter2", Secret{}},
		{Webhook, "hunter2-hunter2-hunter2\nhunter2-hunter2-hunter3", Secret{}},
		{NATS, "hunter2\n", Secret{Token: "hunter2"}},
		{NATS, "ann\nhunter2\n", Secret{User: "ann", Password: "hunter2"}},
		{NATS, strings.ReplaceAll(creds, "\n", "\r\n\r\n"), Secret{Credential: creds}},
		{NATS, "-----BEGIN NATS USER JWT-----\nhunter2\n", Secret{}},
		{Foci, "hunter2", Secret{}},
		{Foci, "-----BEGIN CERTIFICATE-----\nhunter2\n", Secret{}},
	} {
		got, err := ParseSecret(c.kind, []byte(c.text))
		if (err != nil) != c.want.IsZero() || err == nil && got != c.want || strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("%s %q: %+v, %v", c.kind, c.text, plainSecret(got), err)
		}
	}
}

func TestSecretIsNeverFormatted(t *testing.T) {
	o := &Opened{Destination: Destination{Name: "d"}, Secret: Secret{SecretKey: "hunter2"}}
	var out bytes.Buffer
	fmt.Fprintf(&out, "%v %+v %#v %s %q", o, *o, o, o.Secret, &o.Secret)
	check(t, json.NewEncoder(&out).Encode(o))
	slog.New(slog.NewTextHandler(&out, nil)).Info("", "opened", o, "secret", o.Secret)
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "opened", o, "secret", o.Secret)
	if strings.Contains(out.String(), "hunter2") {
		t.Error(out.String())
	}
}

// Blank lines and carriage returns around a valid secret change nothing.
func FuzzParseSecret(f *testing.F) {
	f.Add("s3", "AK\nSK")
	f.Add("s3", "Access key ID,Secret access key\nAK,SK")
	f.Add("webhook", "0123456789abcdef\nAuthorization: Bearer token")
	f.Add("nats", "token")
	f.Add("foci", string(auth.Key{1}.Text()))
	f.Fuzz(func(t *testing.T, kind, text string) {
		first, err := ParseSecret(Kind(kind), []byte("\n"+text))
		if err != nil || len(text) > MaxSecret/4 {
			return
		}
		if second, err := ParseSecret(Kind(kind), []byte(strings.ReplaceAll("\n"+text, "\n", "\r\n\n"))); err != nil || second != first {
			t.Errorf("%q: %+v, then %+v, %v", text, plainSecret(first), plainSecret(second), err)
		}
	})
}

// A valid record has an address that is safe to print.
func FuzzValidate(f *testing.F) {
	f.Add([]byte(`{"name":"d","kind":"s3","address":"https://h.example"}`))
	f.Add([]byte(`{"name":"d","kind":"nats","address":"nats://a.example,tls://b.example","subject":"s"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var r record
		if json.Unmarshal(text, &r) == nil && r.Validate() == nil && !isWord(r.Name+r.Address+r.Region+r.Subject) {
			t.Errorf("%q is accepted", text)
		}
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func checked[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func wantKind(t *testing.T, kind foci.Kind, err error) {
	t.Helper()
	if err == nil || foci.KindOf(err) != kind {
		t.Errorf("got %v, want an error of the kind %v", err, kind)
	}
}
