package iam

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// readingActions lists the actions that all built-in policies allow.
const readingActions = `s3:ListAllMyBuckets s3:GetBucketLocation s3:GetBucketVersioning s3:GetBucketObjectLockConfiguration
	s3:ListBucket s3:ListBucketVersions s3:ListBucketMultipartUploads s3:ListMultipartUploadParts
	s3:GetObject s3:GetObjectVersion s3:GetObjectAttributes s3:GetObjectVersionAttributes
	s3:GetObjectTagging s3:GetObjectVersionTagging s3:GetObjectRetention s3:GetObjectLegalHold `

// builtIn maps the names of the built-in policies to their texts. The policies have no Deny, so that they can be
// combined with other policies. They name each action, so that an upgrade does not widen them.
var builtIn = map[string]string{
	"read-only": allowEverywhere("Read", readingActions),
	"write-data": allowEverywhere("WriteData", readingActions+`s3:PutObject s3:AbortMultipartUpload s3:DeleteObject s3:DeleteObjectVersion
		s3:PutObjectTagging s3:PutObjectVersionTagging s3:DeleteObjectTagging s3:DeleteObjectVersionTagging`),
	"backup": allowEverywhere("Backup", readingActions+"s3:PutObject s3:AbortMultipartUpload s3:PutObjectRetention"),
}

func allowEverywhere(sid, actions string) string {
	return fmt.Sprintf(`{
  "Version": "2012-10-17",
  "Statement": [
    {
      "Sid": %q,
      "Effect": "Allow",
      "Action": [
        "%s"
      ],
      "Resource": "arn:aws:s3:::*"
    }
  ]
}
`, sid, strings.Join(strings.Fields(actions), "\",\n        \""))
}

// BuiltInNames returns the sorted names of the built-in identity policies.
func BuiltInNames() []string { return slices.Sorted(maps.Keys(builtIn)) }

// BuiltIn returns the text of a built-in identity policy, and reports whether there is one of that name.
func BuiltIn(name string) (text string, ok bool) {
	text, ok = builtIn[name]
	return text, ok
}
