package s3xml

import (
	"strings"
	"testing"
)

// Each document is read or refused, within the bounds of what is asked for.
func FuzzRequest(f *testing.F) {
	f.Add("<Delete><Quiet>true</Quiet><Object><Key>a</Key><VersionId>null</VersionId></Object></Delete>")
	f.Add(`<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Part><PartNumber>1</PartNumber><ETag>"x"</ETag></Part></CompleteMultipartUpload>`)
	f.Add("<CreateBucketConfiguration><LocationConstraint>EU</LocationConstraint></CreateBucketConfiguration>")
	f.Add(`<!DOCTYPE a [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;">]><Delete><Object><Key>&b;</Key></Object></Delete>`)
	f.Add("<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>")
	f.Add("<NotificationConfiguration><QueueConfiguration><Queue>a</Queue><Event>b</Event><Filter><S3Key><FilterRule><Name>prefix</Name>" +
		"<Value>c</Value></FilterRule></S3Key></Filter></QueueConfiguration></NotificationConfiguration>")
	f.Add("<BucketLoggingStatus><LoggingEnabled><TargetBucket>a</TargetBucket><TargetObjectKeyFormat><PartitionedPrefix/></TargetObjectKeyFormat></LoggingEnabled></BucketLoggingStatus>")
	f.Add(strings.Repeat("<Delete>", 20))
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ReadDelete(strings.NewReader(text)); err == nil && len(d.Objects) > MaxDeletes {
			t.Errorf("%d objects", len(d.Objects))
		}
		if parts, err := ReadComplete(strings.NewReader(text), 3); err == nil && (len(parts) == 0 || len(parts) > 3) {
			t.Errorf("%d parts", len(parts))
		}
		if queues, err := ReadNotifications(strings.NewReader(text), 2); err == nil && len(queues) > 2 {
			t.Errorf("%d notification rules", len(queues))
		}
		if l, err := ReadLogging(strings.NewReader(text)); err == nil && l != nil && l.TargetBucket == "" {
			t.Error("no target")
		}
		_, _ = ReadCreateBucket(strings.NewReader(text))
		_ = CheckCORSElements(strings.NewReader(text))
		_, _ = ReadTagging(strings.NewReader(text))
		_, _ = ReadACL(strings.NewReader(text))
		_, _ = ReadPublicAccessBlock(strings.NewReader(text))
		if rules, err := ReadLifecycle(strings.NewReader(text)); err == nil && len(rules) == 0 {
			t.Error("no rules")
		}
		if status, err := ReadVersioning(strings.NewReader(text)); err == nil && status != Enabled && status != Suspended {
			t.Errorf("status %q", status)
		}
		if owns, err := ReadOwnership(strings.NewReader(text)); err == nil && owns == "" {
			t.Error("no ownership")
		}
	})
}

func TestDeepAndLongDocuments(t *testing.T) {
	for name, text := range map[string]string{
		"deep":     "<Delete>" + strings.Repeat("<a>", 1000),
		"long":     "<Delete><Object><Key>" + strings.Repeat("a", maxBody),
		"many":     "<Delete>" + strings.Repeat("<Object><Key>a</Key></Object>", MaxDeletes+1) + "</Delete>",
		"entities": `<!DOCTYPE a [<!ENTITY a "aaaa">]><Delete><Object><Key>&a;</Key></Object></Delete>`,
	} {
		if _, err := ReadDelete(strings.NewReader(text)); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
