"""Tests of the S3 gateway with boto3. clients.system.test.ts runs them, with the endpoint in the environment."""

import base64
import hashlib
import io
import os
import random
import unittest
import urllib.error
import urllib.request
import zlib
from concurrent.futures import ThreadPoolExecutor

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

MIB = 1 << 20
DATA = random.Random(1).randbytes(9 * MIB)
BUCKET = {"Bucket": "home"}
s3 = boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def at(key):
    return {**BUCKET, "Key": key}


def outcome(operation, **arguments):
    try:
        operation(**arguments)
        return "ok"
    except ClientError as error:
        return error.response["Error"]["Code"]


def read(key, **arguments):
    return s3.get_object(**{**at(key), **arguments})["Body"].read()


def upload_parts(target, *bodies, **arguments):
    upload = {**target, "UploadId": s3.create_multipart_upload(**target, **arguments)["UploadId"]}
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in enumerate(bodies, 1)
    ]
    return upload, parts


def complete(upload, parts, **arguments):
    return outcome(s3.complete_multipart_upload, **upload, MultipartUpload={"Parts": parts}, **arguments)


class Transfers(unittest.TestCase):
    """These also run over TLS, where boto3 sends aws-chunked bodies."""

    def test_checksums_and_metadata(self):
        stored = {"Metadata": {"run": "7  b"}, "ContentType": "text/csv", "ContentEncoding": "gzip"}
        for algorithm in ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"]:
            put = s3.put_object(**at("sum"), Body=DATA[:70_001], ChecksumAlgorithm=algorithm, **stored)
            got = s3.get_object(**at("sum"))
            assert got["Body"].read() == DATA[:70_001]
            assert got["ETag"] == f'"{hashlib.md5(DATA[:70_001]).hexdigest()}"'
            assert got[f"Checksum{algorithm}"] == put[f"Checksum{algorithm}"]
            self.assertEqual({name: got[name] for name in stored}, stored)

    def test_managed_transfer(self):
        s3.upload_fileobj(io.BytesIO(DATA), **at("large"))
        s3.download_fileobj(**at("large"), Fileobj=(copy := io.BytesIO()))
        assert copy.getvalue() == DATA
        digests = hashlib.md5(DATA[: 8 * MIB]).digest() + hashlib.md5(DATA[8 * MIB :]).digest()
        assert s3.head_object(**at("large"))["ETag"] == f'"{hashlib.md5(digests).hexdigest()}-2"'
        assert read("large", Range=f"bytes={MIB - 2}-{MIB + 1}") == DATA[MIB - 2 : MIB + 2]


class Operations(unittest.TestCase):
    def test_refused_puts_change_nothing(self):
        s3.put_object(**at("kept"), Body=b"old")
        for code, arguments in [
            ("BadDigest", {"ContentMD5": "A" * 22 + "=="}),
            ("BadDigest", {"ChecksumCRC32": "AAAAAA=="}),
            ("PreconditionFailed", {"IfNoneMatch": "*"}),
            ("PreconditionFailed", {"IfMatch": '"other"'}),
            ("MetadataTooLarge", {"Metadata": {"a": "b" * 2048}}),
            ("NotImplemented", {"ServerSideEncryption": "AES256"}),
            ("NotImplemented", {"ACL": "public-read"}),
            ("KeyConflict", {"Key": "kept/below"}),
            ("InvalidArgument", {"Key": "a/../kept"}),
            ("KeyTooLongError", {"Key": "a" * 256}),
        ]:
            self.assertEqual(outcome(s3.put_object, **{**at("kept"), **arguments}, Body=b"new"), code)
        assert outcome(s3.delete_object_tagging, **at("kept")) == "NotImplemented"
        assert outcome(s3.delete_object, **at("kept"), IfMatch='"other"') == "PreconditionFailed"
        assert outcome(s3.delete_bucket, **BUCKET) == "BucketNotEmpty"
        assert read("kept") == b"old"

    def test_conditional_and_partial_reads(self):
        etag = s3.put_object(**at("read/me"), Body=b"0123")["ETag"]
        assert read("read/me", Range="bytes=-3", IfMatch=etag) == b"123"
        for code, arguments in [
            ("304", {"IfNoneMatch": etag}),
            ("304", {"IfModifiedSince": s3.head_object(**at("read/me"))["LastModified"]}),
            ("PreconditionFailed", {"IfUnmodifiedSince": "2001-01-01"}),
            ("InvalidRange", {"Range": "bytes=4-"}),
            *[("NoSuchKey", {"Key": key}) for key in ["read", "read/", "read//me", "read/me/", "a" * 300]],
        ]:
            self.assertEqual(outcome(read, key="read/me", **arguments), code)

    def test_one_of_several_conditional_puts_wins(self):
        condition = {"IfNoneMatch": "*"}
        for letters in ["abcdefgh", "ijklmnop"]:
            with ThreadPoolExecutor(8) as pool:
                futures = [pool.submit(outcome, s3.put_object, **at("lock"), Body=one, **condition) for one in letters]
            results = [future.result() for future in futures]
            assert set(results) <= {"ok", "PreconditionFailed", "ConditionalRequestConflict"}, results
            assert results.count("ok") == 1
            assert read("lock").decode() == letters[results.index("ok")]
            condition = {"IfMatch": s3.head_object(**at("lock"))["ETag"]}

    def test_listing_and_batch_delete(self):
        keys = sorted(f"list/{name}" for name in ["a/", "a/b", "a.txt", "a b+c%20?#", "<&>\r\n", "\uff21", "😀/é"])
        for key in keys:
            s3.put_object(**at(key))
        for operation in ["list_objects", "list_objects_v2"]:
            paginate = s3.get_paginator(operation).paginate
            options = {**BUCKET, "Prefix": "list/", "PaginationConfig": {"PageSize": 2}}
            self.assertEqual(list(paginate(**options).search("Contents[].Key")), keys)
            grouped = paginate(**options, Delimiter="/").build_full_result()
            assert grouped["CommonPrefixes"] == [{"Prefix": "list/a/"}, {"Prefix": "list/😀/"}]
        versions = s3.get_paginator("list_object_versions").paginate(**options).search("Versions[].[Key, VersionId]")
        self.assertEqual(list(versions), [[key, "null"] for key in keys])
        reply = s3.delete_objects(**BUCKET, Delete={"Objects": [{"Key": key} for key in [*keys, "absent"]]})
        assert [one["Key"] for one in reply["Deleted"]] == [*keys, "absent"]
        assert s3.list_objects_v2(**BUCKET, Prefix="list")["KeyCount"] == 0

    def test_copy(self):
        source = at("copy/é +")
        etag = s3.put_object(**source, Body=b"text", Metadata={"a": "1"})["ETag"]
        for target, arguments in [
            (at("copy/b"), {}),
            ({"Bucket": "secret", "Key": "b"}, {}),
            (source, {"MetadataDirective": "REPLACE", "Metadata": {"b": "2"}}),
        ]:
            s3.copy_object(**target, CopySource=source, CopySourceIfMatch=etag, **arguments)
            got = s3.get_object(**target)
            assert (got["Body"].read(), got["ETag"]) == (b"text", etag)
            assert got["Metadata"] == arguments.get("Metadata", {"a": "1"})
        assert outcome(s3.copy_object, **source, CopySource=source) == "InvalidRequest"
        assert outcome(s3.copy_object, **at("c"), CopySource=source, CopySourceIfMatch="x") == "PreconditionFailed"

    def test_uneven_parts_in_an_encrypted_volume(self):
        data, target = DATA[: 5 * MIB + 10], {"Bucket": "secret", "Key": "uneven"}
        upload, parts = upload_parts(target, data[:-7], data[-7:], ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
        assert complete(upload, parts, ChecksumCRC32="AAAAAA==") == "BadDigest"
        for _attempt in range(2):
            assert complete(upload, parts, ChecksumCRC32=base64.b64encode(zlib.crc32(data).to_bytes(4)).decode()) == "ok"
        assert read("", **target) == data
        s3.copy_object(**target, CopySource=target, MetadataDirective="REPLACE")
        assert [read("", **target, PartNumber=number) for number in [1, 2]] == [data[:-7], data[-7:]]
        assert s3.head_object(**target, PartNumber=1)["PartsCount"] == 2
        assert outcome(s3.get_object, **target, PartNumber=3) == "InvalidPart"
        got = s3.get_object_attributes(**target, ObjectAttributes=["ObjectParts", "ObjectSize"], PartNumberMarker=1)
        checksum = base64.b64encode(zlib.crc32(data[-7:]).to_bytes(4)).decode()
        assert got["ObjectParts"]["Parts"] == [{"PartNumber": 2, "Size": 7, "ChecksumCRC32": checksum}]
        assert got["ObjectSize"] == len(data) and "ETag" not in got

    def test_only_the_default_acl_can_be_set(self):
        s3.put_object(**at("acl"))
        got = s3.get_object_acl(**at("acl"))
        owner, [grant] = got["Owner"], got["Grants"]
        assert grant == {"Grantee": {**owner, "Type": "CanonicalUser"}, "Permission": "FULL_CONTROL"}
        assert s3.list_objects(**BUCKET, Prefix="acl")["Contents"][0]["Owner"] == owner
        other = {**grant, "Grantee": {"ID": "other", "Type": "CanonicalUser"}}
        for code, grants in [("ok", [grant]), ("NotImplemented", [grant, other]), ("NotImplemented", [])]:
            assert outcome(s3.put_object_acl, **at("acl"), AccessControlPolicy={"Owner": owner, "Grants": grants}) == code
        assert outcome(s3.put_bucket_acl, **BUCKET, ACL="public-read") == "NotImplemented"

    def test_conditional_delete(self):
        s3.put_object(**at("gone"), Body=b"abc")
        time = s3.head_object(**at("gone"))["LastModified"]
        for wrong in [{"IfMatchSize": 0}, {"IfMatchLastModifiedTime": "2001-01-01"}]:
            assert outcome(s3.delete_object, **at("gone"), **wrong) == "PreconditionFailed"
        for _attempt in range(2):
            s3.delete_object(**at("gone"), IfMatch="*", IfMatchSize=3, IfMatchLastModifiedTime=time)
        assert outcome(read, key="gone") == "NoSuchKey"

    def test_unfinished_upload(self):
        upload, parts = upload_parts(at("unfinished"), b"a", b"bc")
        assert complete(upload, parts) == "EntityTooSmall"
        assert complete(upload, parts[::-1]) == "InvalidPartOrder"
        assert complete(upload, [{**parts[0], "PartNumber": 2}]) == "InvalidPart"
        pages = s3.get_paginator("list_parts").paginate(**upload, PaginationConfig={"PageSize": 1})
        assert list(pages.search("Parts[].Size")) == [1, 2]
        assert [one["Key"] for one in s3.list_multipart_uploads(**BUCKET)["Uploads"]] == ["unfinished"]
        s3.abort_multipart_upload(**upload)
        assert complete(upload, parts[:1]) == "NoSuchUpload"

    def test_presigned_urls(self):
        version4 = boto3.client("s3", endpoint_url=s3.meta.endpoint_url, config=Config(signature_version="s3v4"))
        for client in [s3, version4]:
            url = client.generate_presigned_url("put_object", {**at("é +"), "ContentType": "text/plain"})
            urllib.request.urlopen(urllib.request.Request(url, url.encode(), {"Content-Type": "text/plain"}, method="PUT"))
            download = client.generate_presigned_url("get_object", {**at("é +"), "ResponseContentType": "a/b; c=d"})
            with urllib.request.urlopen(download) as response:
                assert (response.read().decode(), response.headers["Content-Type"]) == (url, "a/b; c=d")
            for wrong in [url, download + "&tagging", download.replace("/home/", "/secret/")]:
                self.assertRaisesRegex(urllib.error.HTTPError, "403", urllib.request.urlopen, wrong)


unittest.main()
