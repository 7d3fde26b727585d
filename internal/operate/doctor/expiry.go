package doctor

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
)

// Credential is the kind of finding for a credential or a stored secret that expires soon.
const Credential Kind = "credential"

const (
	day = 24 * time.Hour
	// expiryNotice is how long before its end a certificate or a credential is reported. Foci and ACME clients renew 30 days before.
	expiryNotice = 14 * day
	// authorityNotice is longer than a credential's lifetime, because each client must connect once to receive the new authority.
	authorityNotice = 180 * day
)

// nodeCertificate stands for the certificate with which a node joins the mesh.
const nodeCertificate = "node's certificate"

// expiredSuffix ends the Thing of a finding about something that has expired.
const expiredSuffix = " (expired)"

// expiryAdvice describes each thing that expires. In a remedy, OWNER stands for [client.Expiry.Owner].
var expiryAdvice = map[string]struct {
	kind         Kind
	harm, remedy string
}{
	nodeCertificate: {
		Certificate, "the other nodes refuse this node",
		"to learn why renewal fails, see foci events; with [tls], start a node that has issuing_key, or replace the certificate file",
	},
	client.ExpiringCertificateFile: {
		Certificate, "the node may be refused after a restart",
		"the node cannot store its renewed certificate: make the certificate's directory writable (cert under [tls]); " +
			"replace the certificate and its key with the files from foci node certificate NAME --id ID --ca ca.pem --ca-key ca.key",
	},
	client.ExpiringAuthority: {
		Certificate, "nodes and clients refuse each other",
		"extend the authority with openssl x509 -in ca.pem -signkey ca.key -days 3650 -out new-ca.pem; " +
			"replace ca.pem with the new file on every node, and let every client connect once; if the authority is not from Foci, ask its operator instead",
	},
	client.ExpiringS3Certificate: {
		Certificate, "S3 clients cannot connect to this node",
		"replace the certificate and key files (cert and key under [s3] in foci.toml); then send SIGHUP to the node (systemctl reload foci)",
	},
	client.ExpiringConsoleCertificate: {
		Certificate, "browsers refuse this node's console",
		"replace the certificate and key files (cert and key under [console] in foci.toml); with self_signed, restart the node instead",
	},
	client.ExpiringCredential: {
		Credential, "the nodes refuse commands that use this file",
		"make the file's folder writable, so that the next command renews the file; with [tls], also start a node that has issuing_key",
	},
	client.ExpiringDestinationSecret: {
		Credential, "the jobs that use the destination stop",
		"store a new secret with foci destination set OWNER --secret FILE; " +
			"if the destination is a Foci cluster, you can renew an unexpired credential with foci destination check OWNER; " +
			"if the destination is not needed, run foci destination rm OWNER",
	},
	client.ExpiringDestinationCA: {
		Certificate, "the jobs that use the destination stop", "store the new certificate with foci destination set OWNER --ca FILE",
	},
	client.ExpiringProviderToken: {
		Credential, "logins through the provider fail", "store a new token with foci provider set OWNER --bearer-token FILE",
	},
	client.ExpiringProviderCA: {
		Certificate, "logins through the provider fail", "store the new certificate with foci provider set OWNER --ca FILE",
	},
}

// Expiring returns the findings for the things that have expired or expire soon, with one finding for each chain. The
// argument node is empty unless the things belong to one node.
func Expiring(node string, all []client.Expiry, now time.Time) (found []Finding) {
	reported := map[string]bool{}
	for _, x := range slices.SortedStableFunc(slices.Values(all), func(a, b client.Expiry) int { return a.Ends.Compare(b.Ends) }) {
		notice, left := expiryNotice, x.Ends.Sub(now)
		if x.What == client.ExpiringAuthority {
			notice = authorityNotice
		}
		// Automatic renewals usually start when a third of the lifetime remains, so they are overdue at a sixth.
		isOverdue := x.Lifetime == 0 || left <= x.Lifetime/6
		if x.Ends.IsZero() || left > notice || !isOverdue && !x.Manual || reported[x.What+x.Owner] {
			continue
		}
		reported[x.What+x.Owner] = true
		f := expiryFinding(node, x, now)
		if !isOverdue { // The operator may know of a renewal that the node cannot see.
			f.Risks = []string{f.Thing + " is short-lived"}
		}
		found = append(found, f)
	}
	return found
}

func expiryFinding(node string, x client.Expiry, now time.Time) Finding {
	advice, name := expiryAdvice[x.What], display.Text(strings.TrimSpace(x.What+" "+x.Owner))
	f := Finding{
		Kind: cmp.Or(advice.kind, Certificate), Thing: strings.TrimSpace(node + " " + name),
		Remedy: strings.ReplaceAll(cmp.Or(advice.remedy, "replace the "+name), "OWNER", shellWord(x.Owner)),
	}
	if x.What == nodeCertificate {
		f.Thing = node
	}
	if x.Subject != "" {
		name += " (" + display.Text(x.Subject) + ")"
	}
	when, harm := x.Ends.Local().Format("2006-01-02 15:04"), cmp.Or(advice.harm, "connections fail")
	f.Why = "the " + name + " expires at " + when + ", and then " + harm
	if !x.Ends.After(now) { // Changing Thing creates a new finding, which sends another alert.
		f.Thing, f.Why = f.Thing+expiredSuffix, "the "+name+" expired at "+when+", so "+harm
	}
	return f
}

// StopsS3 reports whether the finding is about an S3 certificate that has expired.
func (f Finding) StopsS3() bool {
	return f.Kind == Certificate && strings.HasSuffix(f.Thing, client.ExpiringS3Certificate+expiredSuffix)
}

// RunningOut returns the findings for a node's certificates and directories. The node need not be in the layout.
func RunningOut(n *client.NodeStatus, now time.Time) []Finding {
	own := client.Expiry{What: nodeCertificate, Ends: n.Node.Certificate, Lifetime: n.Node.CertificateLifetime}
	e := examination{found: Expiring(n.Name, append([]client.Expiry{own}, n.Node.Expiries...), now)}
	e.nodeDirectory(n)
	e.indexDirectories(n)
	return e.found
}
