package iam

import "encoding/json"

// CheckBucketPolicy accepts the same texts as [ParsePolicy], but its error is a [Problem], which has a position.
func CheckBucketPolicy(bucket string, text []byte) (*Policy, error) {
	policy, refusal := ParsePolicy(bucket, text)
	if refusal == nil {
		return policy, nil
	}
	p := parser{bucket: bucket, text: CleanText(text)}
	if len(text) > MaxPolicy {
		return nil, p.problem(p.text[min(MaxPolicy, len(p.text)):], withDetails(refusal))
	}
	if !json.Valid(p.text) {
		if err := p.checkSyntax(); err != nil {
			return nil, err
		}
	}
	p.policy(p.text)
	return nil, p.problem(p.errAt, withDetails(refusal))
}
