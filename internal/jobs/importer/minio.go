package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/jobs/identities"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// This file imports the identities and quotas of MinIO, which only its administration API reveals.

// isRefusal reports whether MinIO, or a proxy in front of it, has denied the key pair a call to the administration API.
func isRefusal(err error) bool {
	e, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && (e.StatusCode/100 == 4 && e.StatusCode != http.StatusTooManyRequests || e.StatusCode == http.StatusNotImplemented)
}

// copyIdentities imports the users, user groups, policies and service accounts, if the source is MinIO.
func (r *run) copyIdentities(ctx context.Context, buckets []string) {
	const all = "users and policies"
	report := func(f identities.Finding) {
		r.report(Finding{Kind: Kind(f.Kind), Identity: f.Identity, Message: f.Text(), AccessKeys: f.AccessKeys, Actions: f.Actions})
	}
	isMinIO, err := r.importIdentities(ctx, buckets, report)
	f := Finding{Identity: all}
	switch {
	case ctx.Err() != nil:
		return
	case isRefusal(err):
		f.Kind, f.Message = Omitted, fmt.Sprintf("MinIO refuses to export them (%v); give the destination the key pair of MinIO's root user", err)
	case err != nil:
		f.Kind, f.Message = Failed, err.Error()
	case !isMinIO:
		f.Kind, f.Message = Note, "they are not imported, because the source does not offer MinIO's administration API"
	default:
		r.hasIdentities = true
		return
	}
	if f.Kind != Failed {
		switch hasRun, err := identities.HasRun(ctx, r.session, r.source.name); {
		case err != nil:
			f.Kind, f.Message = Failed, err.Error()
		case hasRun:
			f.Kind, f.Message = Failed, "the identities of an earlier run miss MinIO's revocations: "+f.Message
		}
	}
	r.report(f)
}

func (r *run) importIdentities(ctx context.Context, buckets []string, report func(identities.Finding)) (isMinIO bool, err error) {
	store := r.source.store
	if isMinIO, err = r.probeMinIO(); err != nil || !isMinIO {
		return false, err
	}
	r.source.isMinIO.Store(true)
	archive, err := store.MinIODocument(ctx, "export-iam", nil, identities.MaxExport)
	switch {
	case err != nil && strings.Contains(err.Error(), "empty actions not allowed"):
		return true, errors.New("this release of MinIO cannot export a policy with NotAction; rewrite such policies with Action in MinIO, and run the command again")
	case err != nil:
		return true, fmt.Errorf("the call export-iam has failed: %w", err)
	}
	export, err := identities.Parse(archive)
	if err != nil {
		return true, err
	}
	keys, err := store.Client.GetCreds()
	if err != nil {
		return true, err
	}
	return true, identities.Run(ctx, r.session, export, &identities.Options{
		Source: r.source.name, Pair: account.Pair{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey},
		Buckets: buckets, DryRun: r.DryRun, Report: report, AccountDetails: accountDetails(store, keys.SecretAccessKey),
	})
}

// accountDetails returns a function for [identities.Options.AccountDetails]. The function sends no further request after
// MinIO has failed to respond, so that a run does not wait for a timeout on each key.
func accountDetails(store *s3store.Store, secretKey string) func(context.Context, string) ([]byte, error) {
	var outage error
	return func(ctx context.Context, accessKey string) ([]byte, error) {
		if outage != nil {
			return nil, outage
		}
		sealed, err := store.MinIODocument(ctx, "info-service-account", url.Values{"accessKey": {accessKey}}, maxDocument)
		if err == nil {
			return unseal(sealed, secretKey)
		}
		if _, hasResponded := errors.AsType[minio.ErrorResponse](err); !hasResponded {
			outage = err
		}
		return nil, err
	}
}

// isFromMinIO reports whether the source is MinIO, even behind a proxy. A store that fails the probe counts as another store.
func (r *run) isFromMinIO() bool {
	if r.source.isMinIO.Load() {
		return true
	}
	isMinIO, _ := r.probeMinIO()
	return isMinIO
}

// copyQuota gives the bucket its quota in MinIO. Call it after the objects are copied, because MinIO enforces a quota with a
// delay, so that a bucket can exceed it.
func (b *bucket) copyQuota(ctx context.Context) {
	if !b.isFromMinIO() {
		return
	}
	var quota struct{ Quota, Size int64 } // Newer clients of MinIO set Size instead of Quota.
	text, err := b.source.store.MinIODocument(ctx, "get-bucket-quota", url.Values{"bucket": {b.from}}, maxDocument)
	if err == nil {
		err = json.Unmarshal(text, &quota)
	}
	if err == nil {
		err = b.storeQuota(ctx, max(cmp.Or(quota.Size, quota.Quota), 0))
	}
	switch {
	case err == nil, ctx.Err() != nil:
	case isRefusal(err):
		b.reportf(Note, "the bucket's quota, if it has one, is not imported: MinIO shows it only to a key pair with the right admin:GetBucketQuota")
	default:
		b.reportf(Omitted, "the quota, if the bucket has one: %v", err)
	}
}

// storeQuota sets the bucket's limit on bytes. Zero means no limit.
func (b *bucket) storeQuota(ctx context.Context, limit int64) error {
	if b.Prefix != "" {
		if limit > 0 {
			b.reportf(Omitted, "the quota of %d bytes: it belongs to the whole bucket; set it with foci bucket set", limit)
		}
		return nil
	}
	text := func(bytes int64) string {
		if bytes == 0 {
			return ""
		}
		return strconv.FormatInt(bytes, 10)
	}
	var have int64
	if b.target.Quota != nil {
		have = b.target.Quota.Bytes
	}
	switch {
	case have == limit:
	case !b.follows("quota", text(have), text(limit)):
		return nil
	case b.DryRun:
		b.reportf(Note, "the quota of bucket %s would be %s bytes", b.to, cmp.Or(text(limit), "unlimited"))
	default:
		change := client.BucketSettings{Quota: &client.Quota{Bytes: limit, Objects: client.KeepLimit}, Why: b.Why}
		if err := whileBusy(ctx, func() error { return b.session.Client().SetBucket(ctx, b.to, change) }); err != nil {
			return err
		}
	}
	return b.remember(ctx, map[string]string{"quota": text(limit)})
}
