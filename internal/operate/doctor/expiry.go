package doctor

import (
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

const (
	day = 24 * time.Hour
	// expiryNotice is how long before its expiry a certificate or a credential is reported. Foci and ACME clients renew
	// 30 days before the expiry.
	expiryNotice = 14 * day
	// authorityNotice is longer than a credential's lifetime, because each client must connect once to receive the new authority.
	authorityNotice = 180 * day
)

// nodeCertificate stands for the certificate with which a node joins the mesh.
const nodeCertificate = "node's certificate"

// expiryAdvice returns the code for a thing that expires, the harm of its expiry, and the remedy.
func expiryAdvice(x report.Expiry) (Code, string, remedy.Steps) {
	const jobsStop, loginsFail = "the jobs that use the destination stop", "logins through the provider fail"
	owner := word(x.Owner)
	switch x.What {
	case nodeCertificate:
		return CertificateExpiring, "the other nodes refuse this node",
			remedy.Only("to learn why renewal fails, see %v; with [tls], start a node that has issuing_key, or replace the certificate file", see("foci events"))
	case report.ExpiringCertificateFile:
		return CertificateExpiring, "the node may be refused after a restart",
			remedy.Only("the node cannot store its renewed certificate: make the certificate's directory writable (cert under [tls]); "+
				"replace the certificate and its key with the files from %v", run("foci node certificate NAME --id ID --ca ca.pem --ca-key ca.key"))
	case report.ExpiringAuthority:
		return CertificateExpiring, "nodes and clients refuse each other", remedy.Steps{
			do("extend the authority with %v; replace ca.pem with the new file on every node, and let every client connect once",
				run("openssl x509 -in ca.pem -signkey ca.key -days 3650 -out new-ca.pem")),
			do("if the authority is not from Foci, ask its operator instead"),
		}
	case report.ExpiringS3Certificate:
		return CertificateExpiring, "S3 clients cannot connect to this node",
			remedy.Only("replace the certificate and key files (cert and key under [s3] in foci.toml); then send SIGHUP to the node (%v)", run("systemctl reload foci"))
	case report.ExpiringConsoleCertificate:
		return CertificateExpiring, "browsers refuse this node's console",
			remedy.Only("replace the certificate and key files (cert and key under [console] in foci.toml); with self_signed, restart the node instead")
	case report.ExpiringCredential:
		return CredentialExpiring, "the nodes refuse commands that use this file",
			remedy.Only("make the file's folder writable, so that the next command renews the file; with [tls], also start a node that has issuing_key")
	case report.ExpiringDestinationSecret:
		return CredentialExpiring, jobsStop, remedy.Steps{
			do("store a new secret with %v", run("foci destination set %s --secret FILE", owner)),
			do("if the destination is a Foci cluster, you can renew an unexpired credential with %v", run("foci destination check %s", owner)),
			do("if the destination is not needed, run %v", run("foci destination rm %s", owner)),
		}
	case report.ExpiringDestinationCA:
		return CertificateExpiring, jobsStop, remedy.Only("store the new certificate with %v", run("foci destination set %s --ca FILE", owner))
	case report.ExpiringProviderToken:
		return CredentialExpiring, loginsFail, remedy.Only("store a new token with %v", run("foci provider set %s --bearer-token FILE", owner))
	case report.ExpiringProviderCA:
		return CertificateExpiring, loginsFail, remedy.Only("store the new certificate with %v", run("foci provider set %s --ca FILE", owner))
	}
	return CertificateExpiring, "connections fail", remedy.Only("replace the %s", display.Text(x.What))
}

// Expiring returns the findings for the things that have expired or expire soon, with one finding for each chain. The
// argument node is empty unless the things belong to one node.
func Expiring(node string, all []report.Expiry, now time.Time) (found []Finding) {
	reported := map[string]bool{}
	for _, x := range slices.SortedStableFunc(slices.Values(all), func(a, b report.Expiry) int { return a.Ends.Compare(b.Ends) }) {
		notice, left := expiryNotice, x.Ends.Sub(now)
		if x.What == report.ExpiringAuthority {
			notice = authorityNotice
		}
		// Automatic renewals usually start when a third of the lifetime remains, so a renewal is overdue when only a
		// sixth remains.
		isOverdue := x.Lifetime == 0 || left <= x.Lifetime/6
		if x.Ends.IsZero() || left > notice || !isOverdue && !x.Manual || reported[x.What+x.Owner] {
			continue
		}
		reported[x.What+x.Owner] = true
		f := expiryFinding(node, x, now)
		if !isOverdue { // Let the operator accept the risk, because a renewal may be arranged that the node cannot see.
			f.Risks = []Risk{riskShortLived.of(f.Thing)}
		}
		found = append(found, f)
	}
	return found
}

func expiryFinding(node string, x report.Expiry, now time.Time) Finding {
	code, harm, steps := expiryAdvice(x)
	name := display.Text(strings.TrimSpace(x.What + " " + x.Owner))
	subject, thing := Subject{Type: x.What, Name: display.Text(x.Owner), Node: node}, strings.TrimSpace(node+" "+name)
	if x.What == nodeCertificate {
		thing = node
	}
	if x.Subject != "" {
		name += " (" + display.Text(x.Subject) + ")"
	}
	when := x.Ends.Local().Format("2006-01-02 15:04")
	f := New(code, subject, "the "+name+" expires at "+when+", and then "+harm, steps...)
	f.Thing = thing
	if x.Ends.After(now) {
		return f
	}
	f.Why = "the " + name + " expired at " + when + ", so " + harm
	if x.What == report.ExpiringS3Certificate {
		f.Code = S3CertificateExpired
	}
	return f.qualified("expired") // A different variant counts as a new finding, so another alert is sent.
}

// RunningOut returns the findings for a node's certificates and directories. The node need not be in the layout.
func RunningOut(n *peer.NodeStatus, now time.Time) []Finding {
	own := report.Expiry{What: nodeCertificate, Ends: n.Node.Certificate, Lifetime: n.Node.CertificateLifetime}
	e := examination{found: Expiring(n.Name, append([]report.Expiry{own}, n.Node.Expiries...), now)}
	e.nodeDirectory(n)
	e.indexDirectories(n)
	return e.found
}
