package server

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

// kinds is a set of kinds of identities.
type kinds uint

// Only admin, writer and reader have native clients too.
const (
	admin     kinds = 1 << iota // admin has the rights *=rw,admin.
	granted                     // granted has an identity policy that allows everything.
	delegate                    // delegate gets everything from an administrator's bucket policy.
	writer                      // writer has the rights *=rw.
	session                     // session has temporary credentials of writer.
	key                         // key is a restricted key of granted.
	reader                      // reader has the rights *=r.
	anonymous                   // anonymous signs no request.

	nobody     kinds = 0
	privileged       = admin | granted | delegate
	owners           = privileged | writer | session
	writers          = owners | key
)

// change is one row of the table. It has either an S3 request or a native request.
type change struct {
	call, what string // call is the name of an S3 operation or of a wire method.
	allowed    kinds
	setup      []s3Request // An administrator sends the setup to a new bucket. {version} stands for the last version that it writes.
	s3         s3Request
	native     func(context.Context, target) error
}

// target is the subject of a native request.
type target struct {
	cl *client.Client
	foci.Name
	id client.VersionID
}

func (o target) session() *client.Session {
	return o.cl.Session(client.SessionOptions{BypassGovernance: true})
}

// sendRaw sends a request as a modified client would, without any check of the Go client.
func (o target) sendRaw(ctx context.Context, build func(wire.Target, foci.Version) codec.Message) error {
	p := peer.Of(o.cl)
	v, err := o.session().StatVersion(ctx, o.Name, o.id) // The read also refreshes the layout.
	if err != nil {
		return err
	}
	to := wire.Target{Epoch: p.Layout().Epoch, Group: p.Layout().GroupsOf(o.Bucket)[0]}
	_, _, err = p.Call(ctx, build(to, v.Cursor), foci.Reg, p.Now()+time.Minute)
	return err
}

func (o target) overwrite(ctx context.Context, n foci.Name) error {
	_, err := o.session().Put(ctx, n, strings.NewReader(""), 0, client.PutOptions{})
	return err
}

const (
	bypass       = "X-Amz-Bypass-Governance-Retention: true"
	allowAll     = `{"Effect":"Allow","Principal":{"AWS":"delegate"},"Action":"s3:*","Resource":["arn:aws:s3:::{bucket}","arn:aws:s3:::{bucket}/*"]}`
	denyFrozen   = `{"Effect":"Deny","Principal":"*","Action":["s3:PutObject","s3:PutObjectTagging"],"Resource":"arn:aws:s3:::{bucket}/frozen/*"}`
	denyDeletes  = `{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::{bucket}/*"}`
	denyWriter   = `{"Effect":"Deny","Principal":{"AWS":"writer"},"Action":["s3:GetObject","s3:ListBucket"],"Resource":["arn:aws:s3:::{bucket}","arn:aws:s3:::{bucket}/*"]}`
	allowReading = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::{bucket}/*"}`
	byDefault    = "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
	blockSSEC    = "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"
)

var (
	createBucket = request("PUT", "", "")
	deleteBucket = request("DELETE", "", "")
	putObject    = request("PUT", "/a", "content")
	expireLogs   = request("PUT", "?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"+
		"<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>")
	enableACLs = request("PUT", "?ownershipControls", "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>")
)

func remove(setting string) s3Request { return request("DELETE", "?"+setting, "") }

func setVersioning(status string) s3Request {
	return request("PUT", "?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

// setDefaultRetention enables object lock. An empty mode removes the default retention.
func setDefaultRetention(mode string, days int) s3Request {
	rule := ""
	if mode != "" {
		rule = fmt.Sprintf("<Rule><DefaultRetention><Mode>%s</Mode><Days>%d</Days></DefaultRetention></Rule>", mode, days)
	}
	return request("PUT", "?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+rule+"</ObjectLockConfiguration>")
}

func setEncryption(rule string) s3Request {
	return request("PUT", "?encryption", "<ServerSideEncryptionConfiguration><Rule>"+rule+"</Rule></ServerSideEncryptionConfiguration>")
}

func setBlock(settings ...string) s3Request {
	var body strings.Builder
	for _, name := range settings {
		fmt.Fprintf(&body, "<%s>true</%[1]s>", name)
	}
	return request("PUT", "?publicAccessBlock", "<PublicAccessBlockConfiguration>"+body.String()+"</PublicAccessBlockConfiguration>")
}

func setPolicy(statements ...string) s3Request {
	return request("PUT", "?policy", `{"Version":"2012-10-17","Statement":[`+strings.Join(statements, ",")+"]}")
}

func setHold(status string) s3Request {
	return request("PUT", "/a?legal-hold", "<LegalHold><Status>"+status+"</Status></LegalHold>")
}

func inDays(days int) time.Time { return time.Now().AddDate(0, 0, days).Truncate(time.Second).UTC() }

func setRetention(mode string, days int) s3Request {
	body := "<Retention><Mode>" + mode + "</Mode><RetainUntilDate>" + inDays(days).Format(time.RFC3339) + "</RetainUntilDate></Retention>"
	return request("PUT", "/a?retention", body, bypass)
}

// withRetention adds the headers of a compliance retention to a write.
func withRetention(q s3Request, days int) s3Request {
	q.headers = append(slices.Clone(q.headers), "X-Amz-Object-Lock-Mode: COMPLIANCE", "X-Amz-Object-Lock-Retain-Until-Date: "+inDays(days).Format(time.RFC3339))
	return q
}

// changes returns the table. The buckets have a prefix quota with the default maximum retention.
func changes() []change {
	const year, tooLong = 365, 368
	given := func(setup ...s3Request) []s3Request { return setup }
	lockable := given(setVersioning("Enabled"), setDefaultRetention("", 0), putObject)
	governed := given(setVersioning("Enabled"), setDefaultRetention("GOVERNANCE", 30), putObject)
	compliant := given(setVersioning("Enabled"), setDefaultRetention("COMPLIANCE", 30), putObject)
	held := append(slices.Clone(lockable), setHold("ON"))
	lockedForLong := append(slices.Clone(lockable), setRetention("GOVERNANCE", 10*year))
	deleteVersion := request("DELETE", "/a?versionId={version}", "", bypass)
	deleteMany := request("POST", "?delete", "<Delete><Object><Key>a</Key><VersionId>{version}</VersionId></Object></Delete>", bypass)
	copyObject := request("PUT", "/copy", "", "X-Amz-Copy-Source: /{bucket}/a")
	postObject, createUpload := request("FORM", "/a", "content"), request("POST", "/a?uploads", "")
	publicBucket, publicObject := request("PUT", "?acl", "", "X-Amz-Acl: public-read"), request("PUT", "/a?acl", "", "X-Amz-Acl: public-read")
	noLogging := request("PUT", "?logging", "<BucketLoggingStatus/>")
	const unevaded = owners &^ writer &^ session

	all := []change{
		{"CreateBucket", "repeat the creation", writers, governed, request("PUT", "", "", "X-Amz-Bucket-Object-Lock-Enabled: true"), nil},
		{"DeleteBucket", "remove a plain bucket", owners, nil, deleteBucket, nil},
		{"DeleteBucket", "remove versioning with the bucket", privileged, given(setVersioning("Enabled")), deleteBucket, nil},
		{"DeleteBucket", "remove encryption with the bucket", privileged, given(setEncryption(byDefault)), deleteBucket, nil},
		{"DeleteBucket", "remove a block of SSE-C with the bucket", privileged, given(setEncryption(blockSSEC)), deleteBucket, nil},
		{"DeleteBucket", "remove a public access block with the bucket", privileged, given(setBlock("BlockPublicAcls")), deleteBucket, nil},
		{"DeleteBucket", "remove a Deny with the bucket", privileged, given(setPolicy(allowAll, denyFrozen)), deleteBucket, nil},

		{"PutBucketVersioning", "enable", writers, nil, setVersioning("Enabled"), nil},
		{"PutBucketVersioning", "suspend", privileged, given(setVersioning("Enabled")), setVersioning("Suspended"), nil},
		{"PutBucketVersioning", "suspend what is off", owners, nil, setVersioning("Suspended"), nil},

		{"PutObjectLockConfiguration", "add a default", writers, lockable, setDefaultRetention("GOVERNANCE", year), nil},
		{"PutObjectLockConfiguration", "strengthen the default", owners, governed, setDefaultRetention("COMPLIANCE", 31), nil},
		{"PutObjectLockConfiguration", "shorten the default", privileged, governed, setDefaultRetention("COMPLIANCE", 29), nil},
		{"PutObjectLockConfiguration", "relax the mode", privileged, compliant, setDefaultRetention("GOVERNANCE", 31), nil},
		{"PutObjectLockConfiguration", "remove the default", privileged, governed, setDefaultRetention("", 0), nil},
		{"PutObjectLockConfiguration", "exceed the maximum", admin, lockable, setDefaultRetention("GOVERNANCE", tooLong), nil},

		{"PutBucketEncryption", "add a default", writers, nil, setEncryption(byDefault), nil},
		{"PutBucketEncryption", "block SSE-C", owners, given(setEncryption(byDefault)), setEncryption(byDefault + blockSSEC), nil},
		{"PutBucketEncryption", "unblock SSE-C", privileged, given(setEncryption(blockSSEC)), setEncryption(byDefault), nil},
		{"DeleteBucketEncryption", "remove nothing", owners, nil, remove("encryption"), nil},
		{"DeleteBucketEncryption", "remove the default", privileged, given(setEncryption(byDefault)), remove("encryption"), nil},

		{"PutPublicAccessBlock", "block more", owners, given(setBlock("BlockPublicAcls")), setBlock("BlockPublicAcls", "IgnorePublicAcls"), nil},
		{"PutPublicAccessBlock", "block less", privileged, given(setBlock("BlockPublicAcls")), setBlock("IgnorePublicAcls"), nil},
		{"DeletePublicAccessBlock", "remove nothing", owners, nil, remove("publicAccessBlock"), nil},
		{"DeletePublicAccessBlock", "remove the block", privileged, given(setBlock("RestrictPublicBuckets")), remove("publicAccessBlock"), nil},

		// A bucket policy never grants the calls for that policy.
		{"PutBucketPolicy", "keep a Deny", owners &^ delegate, given(setPolicy(denyFrozen)), setPolicy(allowReading, denyFrozen), nil},
		{"PutBucketPolicy", "widen a Deny", owners &^ delegate, given(setPolicy(strings.Replace(denyFrozen, `,"s3:PutObjectTagging"`, "", 1))), setPolicy(denyFrozen), nil},
		{"PutBucketPolicy", "drop a Deny", admin | granted, given(setPolicy(denyFrozen)), setPolicy(allowReading), nil},
		{"PutBucketPolicy", "narrow a Deny", admin | granted, given(setPolicy(denyFrozen)), setPolicy(strings.Replace(denyFrozen, `"s3:PutObject",`, "", 1)), nil},
		{
			"PutBucketPolicy", "add a condition to a Deny", admin | granted, given(setPolicy(denyFrozen)),
			setPolicy(strings.TrimSuffix(denyFrozen, "}") + `,"Condition":{"StringEquals":{"aws:Referer":"never"}}}`), nil,
		},
		{"PutBucketPolicy", "grant the bypass", admin | granted, nil, setPolicy(strings.Replace(allowReading, "GetObject", "BypassGovernanceRetention", 1)), nil},
		{"PutBucketPolicy", "evade a Deny", unevaded &^ delegate, given(setPolicy(denyWriter)), setPolicy(denyWriter, allowReading), nil},
		{"DeleteBucketPolicy", "remove an Allow", owners &^ delegate, nil, remove("policy"), nil},
		{"DeleteBucketPolicy", "remove a Deny", admin | granted, given(setPolicy(denyFrozen)), remove("policy"), nil},

		{"PutBucketAcl", "publish", privileged, given(enableACLs), publicBucket, nil},
		{"PutBucketAcl", "evade a Deny", unevaded, given(enableACLs, setPolicy(allowAll, denyWriter)), publicBucket, nil},
		{"PutObjectAcl", "publish", privileged, given(enableACLs, putObject), publicObject, nil},
		{"PutObjectAcl", "evade a Deny", unevaded | key, given(enableACLs, putObject, setPolicy(allowAll, denyWriter)), publicObject, nil},
		{"PutBucketOwnershipControls", "enable ACLs", owners, nil, enableACLs, nil},
		{"DeleteBucketOwnershipControls", "enable ACLs", owners, nil, remove("ownershipControls"), nil},
		{"PutBucketLifecycleConfiguration", "expire objects", owners, given(setPolicy(allowAll, denyFrozen)), expireLogs, nil},
		{"PutBucketLifecycleConfiguration", "evade a Deny", privileged, given(setPolicy(allowAll, denyDeletes)), expireLogs, nil},
		{"DeleteBucketLifecycle", "remove", owners, given(expireLogs), remove("lifecycle"), nil},
		{"PutBucketLogging", "turn off", owners, nil, noLogging, nil},
		{"PutBucketLogging", "evade a Deny", unevaded, given(setPolicy(allowAll, denyWriter)), noLogging, nil},

		{"PutBucketNotificationConfiguration", "set no rules", writers, nil, request("PUT", "?notification", "<NotificationConfiguration/>"), nil},
		{"PutBucketTagging", "set", writers, nil, request("PUT", "?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"), nil},
		{"DeleteBucketTagging", "remove", writers, nil, remove("tagging"), nil},
		{"PutBucketCors", "set", owners, nil, request("PUT", "?cors", "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>"+
			"<AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>"), nil},
		{"DeleteBucketCors", "remove", owners, nil, remove("cors"), nil},
		{"PutBucketWebsite", "set", owners, nil, request("PUT", "?website", "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix>"+
			"</IndexDocument></WebsiteConfiguration>"), nil},
		{"DeleteBucketWebsite", "remove", owners, nil, remove("website"), nil},

		{"PutObjectLegalHold", "place", writers, lockable, setHold("ON"), nil},
		{"PutObjectLegalHold", "lift nothing", writers, lockable, setHold("OFF"), nil},
		{"PutObjectLegalHold", "lift", privileged, held, setHold("OFF"), nil},
		{"PutObjectRetention", "extend", writers, compliant, setRetention("COMPLIANCE", year), nil},
		{"PutObjectRetention", "shorten", privileged, governed, setRetention("GOVERNANCE", 1), nil},
		{"PutObjectRetention", "shorten compliance", nobody, compliant, setRetention("COMPLIANCE", 1), nil},
		{"PutObjectRetention", "exceed the maximum", admin, compliant, setRetention("COMPLIANCE", tooLong), nil},
		{"PutObjectRetention", "shorten above the maximum", privileged, lockedForLong, setRetention("GOVERNANCE", 5*year), nil},
		{"PutObjectRetention", "harden above the maximum", admin, lockedForLong, setRetention("COMPLIANCE", 5*year), nil},
		{"DeleteObject", "bypass", privileged, governed, deleteVersion, nil},
		{"DeleteObject", "bypass a hold", nobody, held, deleteVersion, nil},
		{"DeleteObjects", "bypass", privileged, governed, deleteMany, nil},
		{"DeleteObjects", "bypass compliance", nobody, compliant, deleteMany, nil},
	}
	for call, q := range map[string]s3Request{"PutObject": putObject, "CopyObject": copyObject, "PostObject": postObject, "CreateMultipartUpload": createUpload} {
		all = append(all,
			change{call, "lock", writers, lockable, withRetention(q, year), nil},
			change{call, "exceed the maximum", admin, lockable, withRetention(q, tooLong), nil},
		)
	}

	native := func(call, what string, allowed kinds, setup []s3Request, do func(context.Context, target) error) {
		all = append(all, change{call: call, what: what, allowed: allowed, setup: setup, native: do})
	}
	for what, s := range map[string]client.BucketSettings{
		"enable versioning": {Versioning: client.VersioningEnabled}, "remove the quota": {Quota: new(client.Quota)},
		"remove the default retention": {ObjectLock: new(client.BucketLock)}, "remove the encryption": {Encryption: new(client.Encryption)},
		"exceed the maximum": {ObjectLock: &client.BucketLock{Mode: client.Compliance, Years: 99}},
	} {
		native("change", what, admin, governed, func(ctx context.Context, o target) error { return o.cl.SetBucket(ctx, o.Bucket, s) })
	}
	native("change", "remove the bucket", admin, given(setVersioning("Enabled")), func(ctx context.Context, o target) error {
		return o.cl.RemoveBucket(ctx, o.Bucket, client.BucketOptions{})
	})
	native("change", "raise the prefix's quota", admin, nil, func(ctx context.Context, o target) error {
		return bucketlayout.SetPrefixQuota(ctx, o.cl, tenantPrefix, bucketlayout.PrefixQuotaOptions{Objects: new(int64(1 << 40))})
	})
	for days, allowed := range map[int]kinds{year: admin | writer, tooLong: admin} {
		native("lock", fmt.Sprintf("extend to %d days", days), allowed, compliant, func(ctx context.Context, o target) error {
			return o.session().SetRetention(ctx, o.Name, o.id, client.Compliance, inDays(days))
		})
		native("store", fmt.Sprintf("lock for %d days", days), allowed, lockable, func(ctx context.Context, o target) error {
			lock := client.ObjectLock{Mode: client.Compliance, RetainUntil: inDays(days)}
			_, err := o.session().Put(ctx, o.Name, strings.NewReader("x"), 1, client.PutOptions{Lock: lock})
			return err
		})
	}
	native("lock", "place a hold", admin|writer, lockable, func(ctx context.Context, o target) error {
		return o.session().SetLegalHold(ctx, o.Name, o.id, true)
	})
	native("lock", "lift a hold", admin, held, func(ctx context.Context, o target) error {
		return o.session().SetLegalHold(ctx, o.Name, o.id, false)
	})
	native("lock", "remove a retention", admin, governed, func(ctx context.Context, o target) error {
		return o.sendRaw(ctx, func(to wire.Target, v foci.Version) codec.Message {
			return &wire.ObjectLock{Target: to, Name: o.Name, Version: v, Action: wire.SetRetention, Bypass: true}
		})
	})
	native("store", "bypass", admin, governed, func(ctx context.Context, o target) error {
		_, err := o.session().DeleteVersion(ctx, o.Name, o.id)
		return err
	})
	native("store", "forge an erasure", admin, governed, func(ctx context.Context, o target) error {
		return o.sendRaw(ctx, func(to wire.Target, v foci.Version) codec.Message {
			erasure := record.Erasure{ID: v}.Record(foci.ObjectID(o.Name), o.Name)
			return &wire.Store{Target: to, Record: erasure, LockOptions: wire.LockOptions{Bypass: true}}
		})
	})
	native("store", "overwrite a lock record", nobody, governed, func(ctx context.Context, o target) error {
		v, err := foci.ParseVersion(string(o.id))
		if err != nil {
			return err
		}
		return o.overwrite(ctx, objectlock.RecordName(o.Name, v))
	})
	for _, setting := range []string{reserved.Policy, reserved.PublicAccessBlock, reserved.Encryption} {
		protected := given(setPolicy(denyFrozen), setBlock("BlockPublicAcls"), setEncryption(blockSSEC))
		native("store", "remove the record "+setting, admin, protected, func(ctx context.Context, o target) error {
			_, err := o.session().Remove(ctx, reserved.Name(setting, o.Bucket))
			return err
		})
	}
	return all
}

// withoutRows lists the S3 calls and the wire methods that change neither a bucket's settings nor a lock. A replica serves
// distribute and copy as store, and forward as the request inside it. CompleteMultipartUpload applies the lock of its upload.
var withoutRows = strings.Fields(`
	PutObjectTagging DeleteObjectTagging UploadPart UploadPartCopy CompleteMultipartUpload AbortMultipartUpload
	ping routes layout status watch forward digest renew query have fetch list hint buckets prepare versions usage inspect
	changes locate await signlink distribute copy`)

// wantCompleteTable fails if the table lacks a supported S3 call that writes, or a wire method that a client can send
// without the admin right.
func wantCompleteTable(t *testing.T, table []change) {
	var calls []string
	for _, op := range s3op.All {
		if iam.IsSupported(iam.Action(op.Name, false)) && op.Method != http.MethodGet && op.Method != http.MethodHead {
			calls = append(calls, op.Name)
		}
	}
	for _, m := range wire.Methods() {
		if m.Who == wire.Anyone || m.Who == wire.ByRights {
			calls = append(calls, m.Name)
		}
	}
	for _, call := range calls {
		if !slices.Contains(withoutRows, call) && !slices.ContainsFunc(table, func(c change) bool { return c.call == call }) {
			t.Errorf("the table has no row for %s; add a row, or add the call to withoutRows if it changes no bucket and no lock", call)
		}
	}
}

const tenantPrefix = "acme-"

var withMasterKeys = testserver.Config{Change: func(_ int, cfg *node.Config) {
	cfg.MasterKeyFile, cfg.MasterKeys = "", testcluster.MasterKeys
}}

// identity is one kind of client.
type identity struct {
	name   string
	kind   kinds
	s3     s3User
	native *client.Client
}

func addIdentities(t *testing.T, c *testserver.Cluster) []identity {
	run(t, c, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::acme-*"}]}`, "policy", "add", "acme", "-")
	withRights := func(name, rights string) s3User { return newUser(t, c, "user", "add", name, "--rights", rights) }
	rw := withRights("writer", "*=rw")
	return []identity{
		{"admin", admin, firstUser(t, c), c.Client()},
		{"granted", granted, newUser(t, c, "user", "add", "granted", "--policy", "acme"), nil},
		{"delegate", delegate, withRights("delegate", ""), nil},
		{"writer", writer, rw, nativeClient(t, c, "writer", "*=rw")},
		{"session", session, rw.session(), nil},
		{"key", key, newUser(t, c, "access-key", "add", "granted", "app", "--expires", "1d"), nil},
		{"reader", reader, withRights("reader", "*=r"), nativeClient(t, c, "reader", "*=r")},
		{"anonymous", anonymous, anonymousUser(t, c), nil},
	}
}

var requestID = regexp.MustCompile(`<(RequestId|HostId)>[^<]*`)

// protections describes everything that protects a bucket and its object.
func protections(u s3User, bucket string) (all []string) {
	for target := range strings.FieldsSeq("?versioning ?object-lock ?encryption ?publicAccessBlock ?policy ?lifecycle ?acl ?versions /a?retention /a?legal-hold") {
		all = append(all, requestID.ReplaceAllString(u.send(bucket, request("GET", target, "")).body, ""))
	}
	return all
}

func TestWhoMayChangeABucket(t *testing.T) {
	wantCompleteTable(t, changes())
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, withMasterKeys)
		run(t, c, "", "quota", "set", tenantPrefix, "--bytes", "1GiB")
		identities, root, buckets := addIdentities(t, c), firstUser(t, c), 0
		prepare := func(row *change) target {
			buckets++
			o := target{Name: foci.Name{Bucket: fmt.Sprint(tenantPrefix, buckets), Key: "a"}}
			root.allowed(o.Bucket, createBucket, setPolicy(allowAll))
			if strings.HasSuffix(row.what, " a Deny") { // Only the Deny must decide these rows.
				run(t, c, "", "bucket", "set", o.Bucket, "--publishers", "writers", "--yes")
			}
			for _, q := range row.setup {
				if id := root.allowed(o.Bucket, q).header.Get("X-Amz-Version-Id"); id != "" {
					o.id = client.VersionID(id)
				}
			}
			return o
		}
		try := func(row *change, who identity, o target) (isDenial bool, err error) {
			if row.native != nil {
				o.cl = who.native
				err = row.native(t.Context(), o)
				return foci.KindOf(err) == foci.Denied, err
			}
			q := row.s3
			q.target, q.body = strings.ReplaceAll(q.target, "{version}", string(o.id)), strings.ReplaceAll(q.body, "{version}", string(o.id))
			r := who.s3.send(o.Bucket, q)
			return r.isDenial(), r.err()
		}
		for _, row := range changes() {
			able := slices.DeleteFunc(slices.Clone(identities), func(who identity) bool { return row.native != nil && who.native == nil })
			o := prepare(&row)
			before := protections(root, o.Bucket)
			for _, who := range able {
				if row.allowed&who.kind != 0 {
					continue
				}
				if isDenial, err := try(&row, who, o); !isDenial {
					t.Errorf("%s, %s: %s got %v, want a denial", row.call, row.what, who.name, err)
				}
			}
			if after := protections(root, o.Bucket); !slices.Equal(after, before) {
				t.Errorf("%s, %s: the refused requests changed\n%q to\n%q", row.call, row.what, before, after)
			}
			// An ordinary change can be repeated in the same bucket. The weakest identity goes first, and has a real effect.
			isUsed, isRepeatable := false, row.allowed&writer != 0 && row.call != "DeleteBucket"
			for _, who := range slices.Backward(able) {
				if row.allowed&who.kind == 0 {
					continue
				}
				if isUsed && !isRepeatable {
					o = prepare(&row)
				}
				isUsed = true
				if _, err := try(&row, who, o); err != nil {
					t.Errorf("%s, %s: %s got %v, want success", row.call, row.what, who.name, err)
				}
			}
		}
	})
}
