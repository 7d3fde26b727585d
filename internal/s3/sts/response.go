package sts

import (
	"encoding/xml"
	"net/http"

	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const namespace = "https://sts.amazonaws.com/doc/" + apiVersion + "/"

type response struct {
	XMLName   xml.Name
	Result    *result
	RequestID string `xml:"ResponseMetadata>RequestId"`
}

// result has the fields of all three calls.
type result struct {
	XMLName xml.Name

	Credentials *credentials
	User        *assumedUser `xml:"AssumedRoleUser"`
	TokenSize   int          `xml:"SessionTokenSize,omitempty"`

	Subject  string `xml:"SubjectFromWebIdentityToken,omitempty"`
	Audience string `xml:",omitempty"`
	Provider string `xml:",omitempty"`

	UserID  string `xml:"UserId,omitempty"`
	Account string `xml:",omitempty"`
	ARN     string `xml:"Arn,omitempty"`
}

type credentials struct {
	AccessKey    string `xml:"AccessKeyId"`
	SecretKey    string `xml:"SecretAccessKey"`
	SessionToken string
	Expiration   string
}

type assumedUser struct {
	ID  string `xml:"AssumedRoleId"`
	ARN string `xml:"Arn"`
}

type errorResponse struct {
	XMLName   xml.Name
	Type      string `xml:"Error>Type"`
	Code      string `xml:"Error>Code"`
	Message   string `xml:"Error>Message"`
	RequestID string `xml:"RequestId"`
}

func send(r *request.Request, action string, out *result) error {
	out.XMLName.Local = action + "Result"
	setHeaders(r)
	return r.SendXML(http.StatusOK, &response{XMLName: xml.Name{Space: namespace, Local: action + "Response"}, Result: out, RequestID: r.ID})
}

func setHeaders(r *request.Request) {
	r.W.Header().Set("X-Amzn-Requestid", r.ID)
	r.W.Header().Set("Cache-Control", "no-store")
}

// Fail logs err and sends it as an STS error response.
func Fail(r *request.Request, err error) {
	f := r.NoteFailure(err)
	out := &errorResponse{XMLName: xml.Name{Space: namespace, Local: "ErrorResponse"}, Type: "Sender", Code: f.Code, Message: f.Msg, RequestID: r.ID}
	if f.Status >= http.StatusInternalServerError {
		out.Type = "Receiver"
	}
	if f.Code == s3err.Internal.Code {
		out.Code = "InternalFailure"
	}
	setHeaders(r)
	_ = r.SendXML(f.Status, out) // The document holds only strings.
}

// SignatureError converts the S3 error of a failed authentication to the error that AWS STS has for that case.
func SignatureError(err error) error {
	switch f := s3err.Of(err); {
	case f.Is(s3err.ExpiredToken):
		return s3err.ExpiredClientToken
	case f.Is(s3err.InvalidAccessKey), f.Is(s3err.InvalidToken):
		return s3err.InvalidClientToken.With("%s", f.Msg)
	case f.Status == http.StatusBadRequest:
		return s3err.IncompleteSignature.With("%s", f.Msg)
	}
	return err
}
