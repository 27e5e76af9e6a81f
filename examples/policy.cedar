// What a grid forbids its members: `roost vo policy set examples/policy.cedar`. All else is allowed.

@reason("a volume has a quota, of 100 GiB at most")
forbid (principal, action in [Action::"fs.make", Action::"fs.configure", Action::"fs.write"], resource)
unless { resource has quotaBytes && resource.quotaBytes <= 100 * 1024 * 1024 * 1024 };

@reason("what is of patients is encrypted, and kept twice at least")
forbid (principal, action in [Action::"fs.make", Action::"fs.configure"], resource)
when { resource.name like "patients*" }
unless { resource.encrypted && resource.copies >= 2 };

@reason("only its owner changes the archive")
forbid (principal, action in [Action::"fs.write", Action::"fs.remove"], resource == Volume::"archive")
unless { principal == resource.owner };
