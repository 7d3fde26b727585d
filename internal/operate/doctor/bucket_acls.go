package doctor

// BucketACL describes a bucket whose ACL also lets its grantees read the objects that have no ACL of their own.
type BucketACL struct {
	Bucket   string
	IsPublic bool // IsPublic reports whether everybody may read those objects.
}

// BucketACLs returns the findings for such buckets.
func BucketACLs(all []BucketACL) (found []Finding) {
	for _, b := range all {
		readers := "its grantees"
		if b.IsPublic {
			readers = "everybody"
		}
		f := New(ACLCoversObjects, named(OfBucket, b.Bucket),
			"the bucket's ACL comes from a release before 0.10.0, and lets "+readers+" read each object that has no ACL of its own",
			do("grant the reading that you need with a bucket policy or with the objects' own ACLs; "+
				"then put the bucket's ACL again with an S3 client, after which READ allows only listing"))
		f.noteIf(!b.IsPublic)
		found = append(found, f)
	}
	return found
}
