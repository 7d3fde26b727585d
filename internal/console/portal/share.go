package portal

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// Share implements [console.Visit]. It presigns the link with new temporary credentials for the person, and then discards
// their secret. The gateway therefore checks the person's present rights and the bucket's policy at each download.
func (v *visit) Share(ctx context.Context, n foci.Name, o client.ShareOptions) (link client.ShareLink, err error) {
	if err := sharelink.Check(n, o.Expires); err != nil {
		return link, err
	}
	if o.Expires > account.MaxUserDuration { // A role can allow longer sessions.
		return link, foci.Errorf(foci.Invalid, "a link of the console lasts at most %.0f hours; choose a shorter time", account.MaxUserDuration.Hours())
	}
	u, warnings, err := v.linkEndpoint(o.Endpoint)
	if err != nil {
		return link, err
	}
	now := time.Now().UTC().Truncate(time.Second)
	if end := v.client.SessionLimit(); !end.IsZero() && end.Sub(now) < o.Expires {
		o.Expires = end.Sub(now).Truncate(time.Second)
		warnings = append(warnings, "The link expires earlier than you chose, because some or all of your own access ends at that earlier time.")
	}
	creds, err := v.directory.Issue(ctx, v.client, account.SessionRequest{Name: account.ShareSession, Duration: max(o.Expires, account.MinDuration)}, now)
	if err != nil {
		return link, err
	}
	expiry := min(o.Expires, creds.Expires.Sub(now).Truncate(time.Second))
	query := url.Values{"X-Amz-Security-Token": {creds.Token}}
	if o.VersionID != "" {
		query.Set("versionId", string(o.VersionID))
	}
	link = client.ShareLink{Expires: now.Add(expiry), Warnings: warnings}
	e := v.entry("object.share")
	e.Bucket, e.Key = n.Bucket, n.Key
	e.Detail = struct {
		VersionID client.VersionID `json:"version_id,omitempty"`
		Endpoint  string           `json:"endpoint"`
		Expires   time.Time        `json:"expires"`
		AccessKey string           `json:"access_key"`
	}{o.VersionID, u.String(), link.Expires, creds.AccessKey}
	v.cfg.Audit.Share(e)
	u.Path = "/" + n.Bucket + "/" + n.Key
	link.URL = sigv4.Presign(*u, query, creds.AccessKey, creds.SecretKey, now, expiry)
	return link, nil
}

// linkEndpoint returns the scheme and host of a link: the requested address, or else the address of this node's gateway.
func (v *visit) linkEndpoint(requested string) (u *url.URL, warnings []string, err error) {
	if requested == "" {
		if v.cfg.S3 == nil {
			return nil, nil, foci.Errorf(foci.Invalid, "this node does not serve S3, so it does not know which address to put in the link; enter the address of an S3 gateway")
		}
		own := v.cfg.S3()
		requested = own.String()
		if addr, _ := netip.ParseAddr(own.Hostname()); addr.IsUnspecified() {
			requested = own.Scheme + "://" + net.JoinHostPort(console.HostName(v.r.Host), own.Port())
			warnings = append(warnings, "The link uses the console's host name. If the recipient reaches S3 at another address, enter that address and create the link again.")
		}
	}
	u, err = sharelink.ParseEndpoint(requested)
	return u, warnings, err
}
