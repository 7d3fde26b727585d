"""Gets and refreshes credentials with boto3's web identity settings. TestWebIdentityBoto3 runs this script."""
import os
import sys

import boto3
import botocore.session
import urllib3


def only_loopback(event, args):
    if event == "socket.getaddrinfo" and args[0] != "127.0.0.1":
        raise SystemExit(f"boto3 tried to connect to {args[0]}")


sys.addaudithook(only_loopback)
core = botocore.session.get_session()
if tuple(map(int, botocore.__version__.split(".")[:2])) < (1, 31):  # These versions do not read AWS_ENDPOINT_URL.
    create = core.create_client
    core.create_client = lambda *args, **options: create(*args, **{**options, "endpoint_url": os.environ["AWS_ENDPOINT_URL"]})
session = boto3.Session(botocore_session=core)
s3, sts = session.client("s3"), session.client("sts")
OBJECT = {"Bucket": sys.argv[1], "Key": "a"}
assert session.get_credentials().method == "assume-role-with-web-identity"

s3.put_object(**OBJECT, Body=b"first")
first = sts.get_caller_identity()["UserId"]

# Boto3 refreshes credentials that expire within 15 minutes, which is the maximum duration of the role.
os.replace("next-token", os.environ["AWS_WEB_IDENTITY_TOKEN_FILE"])
assert s3.get_object(**OBJECT)["Body"].read() == b"first"
assert sts.get_caller_identity()["UserId"] != first

http = urllib3.PoolManager(retries=False)
form = s3.generate_presigned_post(**OBJECT)
response = http.request("POST", form["url"], fields={**form["fields"], "file": ("a", b"posted")})
assert response.status == 204, response.data
response = http.request("GET", s3.generate_presigned_url("get_object", OBJECT))
assert response.data == b"posted", response.data
print("boto3", boto3.__version__)
