// An example grid policy. Anything that it does not forbid is allowed.
// Check it with `roost vo policy test examples/policy.cedar examples/policy.cases`,
// and apply it with `roost vo policy set examples/policy.cedar`.

@id("gpus")
@reason("only admins and the group ml may use GPUs")
forbid (principal, action in [Action::"job.submit", Action::"job.reserve"], resource)
when { resource.gpus > 0 }
unless { principal in Role::"admin" || principal in Group::"ml" };

@id("student-size")
@reason("students' jobs may use at most 16 cores and need a time limit of at most 4 hours")
forbid (principal in Group::"students", action == Action::"job.submit", resource)
when { resource.totalCores > 16 || resource.timeLimitSeconds > 4 * 3600 };

@id("clinic")
@reason("the clinic's machines run only approved images, except for their owners")
forbid (principal, action == Action::"job.submit", resource)
when { context.node.labels.contains("Site=clinic") }
unless { resource.image like "docker://registry.example.org/approved/*" || principal in context.node.owners };

@id("long-reservations")
@reason("only admins may reserve nodes for more than a day")
forbid (principal, action == Action::"job.reserve", resource)
when { resource.durationSeconds > 24 * 3600 }
unless { principal in Role::"admin" };

@id("production")
@reason("only admins may publish prod.* services")
forbid (principal, action == Action::"app.publish", resource)
when { resource.name like "prod.*" }
unless { principal in Role::"admin" };

@id("invitations")
@reason("members may add machines, but only admins may invite people")
forbid (principal, action == Action::"vo.invite", resource)
unless { principal in Role::"admin" || resource.role == "node" };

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
