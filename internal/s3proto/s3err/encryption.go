package s3err

import "net/http"

// Errors about server-side encryption.
var (
	InvalidEncryptionAlgorithm = of("InvalidEncryptionAlgorithmError", http.StatusBadRequest, "The encryption request you specified is not valid. The valid value is AES256.")
	EncryptionNotApplicable    = of("InvalidRequest", http.StatusBadRequest, "The encryption parameters are not applicable to this object.")
	MissingCustomerKey         = of("InvalidRequest", http.StatusBadRequest, "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.")
	WrongCustomerKey           = of("AccessDenied", http.StatusForbidden, "Requests specifying Server Side Encryption with Customer provided keys must provide the correct secret key.")
	MissingUploadKey           = of("InvalidRequest", http.StatusBadRequest, "The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate encryption parameters.")
	WrongUploadKey             = of("InvalidRequest", http.StatusBadRequest, "The provided encryption parameters did not match the ones used originally.")
	NoSuchKMSKey               = of("KMS.NotFoundException", http.StatusBadRequest, "The key ID is not the name of a master key.")
	NoMasterKey                = of("NotImplemented", http.StatusNotImplemented, "Server-side encryption needs a master key named default, and this cluster has none. The operator can create one with foci master-key create, and start each node with --master-key-file.")
	NoSuchEncryption           = of("ServerSideEncryptionConfigurationNotFoundError", http.StatusNotFound, "The server side encryption configuration was not found")
)
