"""A pytest plugin that leaves out the tests of ceph/s3-tests that use a feature which the gateway does not offer.

A test uses a feature if the feature's pattern matches its source, or that of a helper that it calls.
"""

import collections
import functools
import inspect
import re

UNSUPPORTED = {
    "versioning": r"put_bucket_versioning",
    "server-side encryption": r"mark\.(encryption|sse_s3)|bucket_encryption|ServerSideEncryption|server-side-encryption",
    "bucket policies": r"bucket_policy|public_access_block|ownership_controls",
    "lifecycle rules and storage classes": r"bucket_lifecycle|configured_storage_classes",
    "bucket logging": r"bucket_logging",
    "object locks": r"object_lock|ObjectLock",
    "tags": r"mark\.tagging|put_\w+_tagging",
    "CORS": r"bucket_cors|requests\.options",
    "form uploads": r"requests\.post",
    "torrents": r"get_object_torrent",
    "ACLs that grant access to others": r"public-read|authenticated-read|AccessControlPolicy=|x-amz-grant",
    "separate accounts and tenants": r"get_(alt|tenant|iam)_\w*client",
    "signature version 2 in headers": r"get_v2_client",
    "Ceph's extensions": r"x-rgw-|allow-unordered|\?usage|read-stats",
}
left_out: collections.Counter[str] = collections.Counter()


@functools.cache
def source_with_helpers(function) -> str:
    source = re.sub(r"(?m)^\s*#.*", "", inspect.getsource(function))
    named = (function.__globals__.get(name) for name in set(re.findall(r"\w+", source)))
    helpers = [one for one in named if inspect.isfunction(one) and one.__module__ == function.__module__]
    return source + "".join(source_with_helpers(one) for one in helpers if one is not function)


def pytest_collection_modifyitems(items) -> None:
    for item in list(items):
        source = source_with_helpers(item.function)
        feature = next((name for name, pattern in UNSUPPORTED.items() if re.search(pattern, source)), None)
        if feature:
            left_out[feature] += 1
            items.remove(item)


def pytest_terminal_summary(terminalreporter) -> None:
    for feature, count in left_out.most_common():
        terminalreporter.write_line(f"left out for {feature}: {count}")
