// An example grid policy. Anything that it does not forbid is allowed.
// Apply it with `roost vo policy set examples/policy.cedar`.

@reason("volumes must have a quota of 100 GiB at most")
forbid (principal, action in [Action::"fs.make", Action::"fs.configure", Action::"fs.write"], resource)
unless { resource has quotaBytes && resource.quotaBytes <= 100 * 1024 * 1024 * 1024 };

@reason("patient data must be encrypted and have at least two copies")
forbid (principal, action in [Action::"fs.make", Action::"fs.configure"], resource)
when { resource.name like "patients*" }
unless { resource.encrypted && resource.copies >= 2 };

@reason("only its owner may change the archive")
forbid (principal, action in [Action::"fs.write", Action::"fs.remove"], resource == Volume::"archive")
unless { principal == resource.owner };
