package s3

import (
	"fmt"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestConditionalDeleteOfAMissingKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("missing-plain")
		d.versioned("missing-versioned")
		for _, bucket := range []string{"/missing-plain", "/missing-versioned"} {
			etag := d.want(d.do("PUT", bucket+"/k", "x"), 200, "").header.Get("ETag")
			d.want(d.do("DELETE", bucket+"/k", "", "If-Match: "+etag), 204, "")
			for _, condition := range []string{"If-Match: " + etag, "If-Match: *", "X-Amz-If-Match-Size: 1"} {
				d.want(d.do("DELETE", bucket+"/k", "", condition), 404, "NoSuchKey")
				d.want(d.do("DELETE", bucket+"/k?versionId=null", "", condition), 404, "NoSuch")
			}
			d.want(d.do("POST", bucket+"?delete", "<Delete><Object><Key>k</Key><ETag>"+etag+"</ETag></Object></Delete>"), 200, "<Code>NoSuchKey<")
			d.want(d.do("DELETE", bucket+"/k", ""), 204, "")
		}
	})
}

func TestCreateBucketAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("again")
		for i, r := range []struct{ body, header string }{
			{"", "X-Amz-Acl: public-read"},
			{"", objlock.BucketHeader + ": true"},
			{"", "X-Amz-Object-Ownership: ObjectWriter"},
			{"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>1</Value></Tag></Tags></CreateBucketConfiguration>", "X-Amz-Acl: private"},
		} {
			bucket := fmt.Sprint("/again-", i)
			for range 2 {
				d.want(d.do("PUT", "/again", r.body, r.header), 409, "BucketAlreadyOwnedByYou")
				d.want(d.do("PUT", bucket, r.body, r.header), 200, "")
				d.want(d.do("PUT", bucket, ""), 200, "")
			}
		}
		d.want(d.do("PUT", "/again", "", "X-Amz-Acl: private"), 200, "")
		d.want(d.do("PUT", "/again-0", "", "X-Amz-Acl: private"), 409, "lacks the requested ACL")
	})
}

func TestXMLTimesAreWholeSeconds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("seconds")
		d.want(d.do("PUT", "/seconds/k", "x"), 200, "")
		at, err := http.ParseTime(d.do("HEAD", "/seconds/k", "").header.Get("Last-Modified"))
		d.check(err)
		for _, query := range []string{"", "?list-type=2", "?versions"} {
			d.want(d.do("GET", "/seconds"+query, ""), 200, at.Format("2006-01-02T15:04:05.000Z"))
		}
		d.want(d.do("PUT", "/seconds/copy", "", request.CopySourceHeader+": seconds/k"), 200, ".000Z<")
	})
}

func TestEscapedVersionIDIsPartOfTheSourceKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("escaped-source")
		const source = "/escaped-source/k%3FversionId%3Dnull"
		d.want(d.do("PUT", "/escaped-source/k", "wrong"), 200, "")
		d.want(d.do("PUT", source, "right"), 200, "")
		for _, query := range []string{"", "?versionId=null"} {
			d.want(d.do("PUT", "/escaped-source/copy", "", request.CopySourceHeader+": "+source+query), 200, "")
			d.want(d.do("GET", "/escaped-source/copy", ""), 200, "right")
		}
	})
}

func TestFormPolicyTestsTheStoredValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("form-values")
		post := func(key, condition string) answer {
			policy := fmt.Sprintf(`{"expiration":%q,"conditions":[{"bucket":"form-values"},["starts-with","$x-amz-algorithm",""],["starts-with","$x-amz-credential",""],`+
				`["starts-with","$x-amz-date",""],{"x-amz-meta-name":"cat.txt"},%s]}`, time.Now().Add(time.Hour).Format(time.RFC3339), condition)
			return d.formTo("form-values", policy, "x", map[string]string{"key": key, "x-amz-meta-name": "${filename}"})
		}
		d.want(post("in/${filename}", `{"key":"in/cat.txt"}`), 204, "")
		d.want(post("in/${filename}", `["StArTs-WiTh","$KeY","in/c"],["EQ","$key","in/cat.txt"],["Content-Length-Range",1,1]`), 204, "")
		d.want(post("in/${filename}", `["starts-with","$key","in/$"]`), 403, "Condition failed")
		d.want(post(" in/a", `["starts-with","$key","in/"]`), 403, "Condition failed")
	})
}

func TestAnonymousWriterSetsAnACL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "anonymous-acl"
		var b strings.Builder
		form := multipart.NewWriter(&b)
		for _, field := range [][2]string{{"key", "k"}, {"acl", "public-read"}, {"file", "x"}} {
			d.check(form.WriteField(field[0], field[1]))
		}
		d.check(form.Close())
		post := func() answer {
			return d.send(d.request("POST", "/"+bucket, b.String(), "Content-Type: "+form.FormDataContentType()))
		}
		policy := func(effect, action string) {
			d.want(d.do("PUT", "/"+bucket+"?policy", fmt.Sprintf(`{"Statement":[{"Effect":%q,"Principal":"*","Action":%q,"Resource":"arn:aws:s3:::%s/*"}]}`, effect, action, bucket)), 204, "")
		}
		d.want(d.do("PUT", "/"+bucket, "", "X-Amz-Acl: public-read-write"), 200, "")
		d.want(post(), 204, "")
		d.want(d.do("GET", "/"+bucket+"/k?acl", ""), 200, "AllUsers")
		d.want(d.send(d.request("PUT", "/"+bucket+"/k", "x", "X-Amz-Acl: public-read")), 200, "")
		d.want(d.send(d.request("PUT", "/"+bucket+"/k?acl", "", "X-Amz-Acl: public-read")), 403, "")
		policy("Deny", "s3:PutObjectAcl")
		d.want(post(), 403, "")
		d.want(d.do("PUT", "/"+bucket+"?acl", "", "X-Amz-Acl: private"), 200, "")
		policy("Allow", "s3:PutObject")
		d.want(post(), 403, "")
		policy("Allow", "s3:PutObject*")
		d.want(post(), 204, "")
	})
}

func TestVersion2SignsTheTargetAsSent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("v2-raw")
		d.want(d.do("PUT", "/v2-raw/a%7C%5Eb", "x"), 200, "")
		for signed, status := range map[string]int{
			"a|^b?response-content-type=": 200, "a|^b?response-content-type": 200, "a%7C%5Eb?response-content-type=": 200, "a|^b": 403,
		} {
			r := d.request("GET", "/?response-content-type=&"+d.queryV2("GET\n\n\nDATE\n/v2-raw/"+signed), "")
			r.URL.Opaque = "/v2-raw/a|^b"
			d.want(d.send(r), status, "")
		}
	})
}

func TestStorageClassesAreLabels(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("classes")
		const header = "X-Amz-Storage-Class"
		check := func(key, class string) {
			t.Helper()
			if got := d.do("HEAD", "/classes/"+key, "").header.Get(header); got != class {
				t.Errorf("%s has the class %q, want %q", key, got, class)
			}
			d.want(d.do("GET", "/classes?prefix="+key, ""), 200, ">"+class+"<")
			d.want(d.do("GET", "/classes?versions&prefix="+key, ""), 200, ">"+class+"<")
			d.want(d.do("GET", "/classes/"+key+"?attributes", "", "X-Amz-Object-Attributes: StorageClass"), 200, ">"+class+"<")
		}
		for _, class := range []string{"REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR"} {
			d.want(d.do("PUT", "/classes/k", "x", header+": "+class), 200, "")
			d.want(d.do("DELETE", "/classes/k?tagging", ""), 204, "")
			check("k", class)
			d.want(d.do("PUT", "/classes/copy", "", request.CopySourceHeader+": classes/k"), 200, "")
			check("copy", "STANDARD")
			d.want(d.do("PUT", "/classes/copy", "", request.CopySourceHeader+": classes/copy", header+": "+class), 200, "")
			check("copy", class)
		}
		id := d.begun("/classes/parts", header+": STANDARD_IA")
		d.want(d.do("GET", "/classes?uploads", ""), 200, ">STANDARD_IA<")
		d.want(d.do("GET", "/classes/parts?uploadId="+id, ""), 200, ">STANDARD_IA<")
		etag := d.do("PUT", "/classes/parts?partNumber=1&uploadId="+id, "x").header.Get("ETag")
		d.want(d.do("POST", "/classes/parts?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>"), 200, "")
		check("parts", "STANDARD_IA")
	})
}

func TestExpirationDaysRemovesALoneMarker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		s.put("hidden", "x")
		s.must("DELETE", "hidden", "", "")
		s.must("DELETE", "lone", "", "")
		s.must("PUT", "", "lifecycle", oneRule(expireInADay))
		for day, want := range []int{2, 1} {
			s.runRulesAfter(1)
			if got := strings.Count(s.must("GET", "", "versions", "").body, "<DeleteMarker>"); got != want {
				t.Errorf("day %d: %d delete markers, want %d", day+1, got, want)
			}
		}
	})
}

func TestKMSAliasesAndARNs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, name, arn = "kms-aliases", testcluster.NamedKey, "arn:aws:kms:eu-west-1:111122223333:"
		d.bucket(bucket)
		put := func(id string) answer {
			return d.do("PUT", "/"+bucket+"/k", "x", useKMS[0], request.KMSKeyHeader+": "+id)
		}
		ids := []string{name, "alias/" + name, arn + "key/" + name, arn + "alias/" + name}
		for _, id := range ids {
			d.encrypted(put(id), useKMS...)
			d.want(put(id+"x"), 400, "KMS.NotFoundException")
		}
		d.want(d.do("PUT", "/"+bucket+"?encryption", "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm>"+
			xmlElement("KMSMasterKeyID", ids[2])+"</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"), 200, "")
		d.want(d.do("GET", "/"+bucket+"?encryption", ""), 200, ids[2])
		d.encrypted(d.do("PUT", "/"+bucket+"/k", "x"), useKMS...)
		for operator, denied := range map[string]string{"StringEquals": name, "StringLike": ids[1], "ArnEquals": ids[2]} {
			d.denyWhen(bucket, `"s3:PutObject"`, operator, "s3:"+strings.ToLower(request.KMSKeyHeader), `"`+denied+`"`)
			for _, id := range ids {
				d.want(put(id), 403, "explicit deny")
			}
			d.encrypted(put("alias/aws/s3"), useKMS[0], request.KMSKeyHeader+": default")
		}
	})
}
