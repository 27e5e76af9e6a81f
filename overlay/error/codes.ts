/** The CLI's exit statuses. `run` and `wait` return the job's status instead. */
export const EXIT = {
  ok: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  denied: 4,
  unreachable: 5,
  unschedulable: 6,
  conflict: 7,
  timeout: 124,
  interrupted: 130,
} as const

interface CodeMeaning {
  /** The exit status of a command that fails with this code. */
  readonly exit: (typeof EXIT)[keyof typeof EXIT]
  /** The description in docs/reference/errors.md. */
  readonly meaning: string
  /** The default advice. The code that throws the error can override it. */
  readonly hint: string
}

/** All error codes. They are a stable interface: never rename or reuse one. See docs/reference/errors.md. */
export const ERROR_CODES = {
  // input
  USAGE: { exit: EXIT.usage, meaning: 'invalid command line', hint: 'see `roost help`' },
  EXPRESSION_MALFORMED: {
    exit: EXIT.usage,
    meaning: 'a query or expression has a syntax error',
    hint: 'test the expression with `roost dev expr`; see docs/reference/expressions.md for the syntax',
  },
  EXPRESSION_TOO_LARGE: {
    exit: EXIT.usage,
    meaning: 'an expression or its result exceeds a size limit',
    hint: 'shorten or split the expression',
  },
  SQL_INVALID: {
    exit: EXIT.usage,
    meaning: 'a SQL query is invalid, fails or is not read-only',
    hint: 'see `roost sql tables` for the tables, and docs/reference/sql.md for examples',
  },
  SQL_LIMIT: {
    exit: EXIT.usage,
    meaning: 'a SQL query or a published table exceeds a limit on size or memory',
    hint: 'select fewer rows or columns, or aggregate them; `roost sql --explain` shows what the nodes send',
  },
  JOB_MALFORMED: {
    exit: EXIT.usage,
    meaning: 'invalid job description',
    hint: 'see docs/reference/job-file.md for the available fields',
  },
  JOB_FIELD_UNSUPPORTED: {
    exit: EXIT.usage,
    meaning: 'the job description uses a feature that this version does not support',
    hint: 'remove the field',
  },
  TICKET_MALFORMED: {
    exit: EXIT.usage,
    meaning: 'the ticket is invalid or truncated',
    hint: 'copy the whole line that `roost invite` printed',
  },
  CONFIG_MALFORMED: {
    exit: EXIT.usage,
    meaning: 'invalid configuration',
    hint: 'fix the file; see docs/reference/configuration.md for the available settings',
  },
  PROFILE_INVALID: {
    exit: EXIT.usage,
    meaning: 'a fleet profile does not parse, has an invalid value or conflicts with another',
    hint: 'nothing was changed; see docs/reference/profiles.md for the format',
  },
  POLICY_INVALID: {
    exit: EXIT.usage,
    meaning: 'the policy has a syntax error or refers to an unknown action, type or attribute',
    hint: 'list the available names with `roost vo policy show --schema`; see docs/operations/members.md#policies for examples',
  },
  MESSAGE_MALFORMED: {
    exit: EXIT.failed,
    meaning: 'another node sent a malformed message',
    hint: 'check that both nodes run the same versions of roost and its plugins',
  },
  MESSAGE_TOO_LARGE: {
    exit: EXIT.failed,
    meaning: 'a message exceeds the size limit',
    hint: 'split the request into smaller ones',
  },
  FILE_UNREADABLE: {
    exit: EXIT.usage,
    meaning: 'a file named on the command line cannot be read',
    hint: 'check the path and its permissions',
  },
  ATTRIBUTE_INVALID: {
    exit: EXIT.usage,
    meaning: 'an attribute has an invalid name, type or size',
    hint: 'use letters, digits, `_` and `.` in names, and numbers, strings or lists of strings as values',
  },
  SENSOR_FAILED: {
    exit: EXIT.failed,
    meaning: 'a custom sensor failed or produced invalid output',
    hint: "run the sensor's command as the daemon's user; see docs/reference/configuration.md for the output format",
  },
  APPLICATION_INVALID: {
    exit: EXIT.usage,
    meaning: 'an application has an invalid name, endpoint, attribute or time to live',
    hint: 'see docs/reference/api.md#service-records for the allowed values',
  },
  // trust
  TICKET_USED: {
    exit: EXIT.denied,
    meaning: 'the ticket has already been used',
    hint: 'ask for a new ticket from `roost invite`',
  },
  TICKET_CANCELLED: {
    exit: EXIT.denied,
    meaning: 'the ticket was cancelled, or its issuer was removed',
    hint: 'ask for a new ticket from `roost invite`',
  },
  TICKET_EXPIRED: {
    exit: EXIT.denied,
    meaning: 'the ticket has expired',
    hint: 'ask for a new ticket from `roost invite`',
  },
  TICKET_UNKNOWN: {
    exit: EXIT.denied,
    meaning: 'the ticket was not issued by this grid',
    hint: 'ask for a new ticket from `roost invite`',
  },
  FINGERPRINT_MISMATCH: {
    exit: EXIT.denied,
    meaning: 'the node that responded does not belong to the grid named in the ticket',
    hint: 'do not join; confirm the ticket with the person who invited you',
  },
  CREDENTIAL_INVALID: {
    exit: EXIT.denied,
    meaning: 'the certificate belongs to another grid or another key',
    hint: 'join the grid with a ticket: `roost join TICKET`',
  },
  CREDENTIAL_EXPIRED: {
    exit: EXIT.denied,
    meaning: 'the certificate has expired',
    hint: 'check the system clock; if it is correct, join again with a new ticket',
  },
  CREDENTIAL_REVOKED: {
    exit: EXIT.denied,
    meaning: 'the member or node was revoked, or the grid was dissolved',
    hint: 'ask an admin; to join again, run `roost leave` and `roost --context NEW-NAME join TICKET`; a revoked member also needs a new user.key',
  },
  SIGNATURE_INVALID: {
    exit: EXIT.denied,
    meaning: 'the signature does not match the signed data',
    hint: 'try again; if the error persists, data is being modified in transit',
  },
  STATEMENT_STALE: {
    exit: EXIT.denied,
    meaning: 'a signed request is too old, is dated in the future or has already been used',
    hint: 'run the command again; if the error persists, check the clocks of both machines',
  },
  KEY_REQUIRED: {
    exit: EXIT.denied,
    meaning: 'the volume is encrypted, and its key is missing or wrong',
    hint: 'export the key with `roost fs key VOLUME` on a machine that has it, then import it with `roost fs key VOLUME --take`',
  },
  SIGNATURE_REQUIRED: {
    exit: EXIT.denied,
    meaning: 'the request must be signed by a user',
    hint: 'use the CLI or the client library, which sign requests for you',
  },
  LOGIN_REQUIRED: {
    exit: EXIT.denied,
    meaning: 'the browser is not logged in to the web console',
    hint: 'run `roost ui` for a new link',
  },
  NOT_ADMITTED: {
    exit: EXIT.denied,
    meaning: 'a peer without valid credentials made a request other than joining',
    hint: 'join the grid with a ticket: `roost join TICKET`',
  },
  NOT_MEMBER: {
    exit: EXIT.denied,
    meaning: 'this user is not a member of the grid',
    hint: 'log in with `roost vo login`, or run the command as the user who created or joined the grid on this machine',
  },
  DENIED: {
    exit: EXIT.denied,
    meaning: 'the user is not allowed to perform this operation',
    hint: 'ask the owner for access',
  },
  QUOTA_EXCEEDED: {
    exit: EXIT.unschedulable,
    meaning: "the job needs more than its owner's quota allows",
    hint: 'request less, or ask an admin to raise the limit that `roost vo quota` shows',
  },
  QUOTA_UNAVAILABLE: {
    exit: EXIT.unreachable,
    meaning: 'the ledger that counts the use of quotas cannot be reached',
    hint: 'start the machines that are down; if they are revoked or lost for good, an admin can run `roost vo quota recover`',
  },
  AUTHORITY_UNREACHABLE: {
    exit: EXIT.unreachable,
    meaning: 'the request needs a machine that can admit others, and none responded',
    hint: "start a member's machine, or try again when one is up",
  },
  // network
  PEER_UNREACHABLE: {
    exit: EXIT.unreachable,
    meaning: 'a node is unreachable; the request was not sent',
    hint: 'check which nodes are up with `roost nodes`',
  },
  CALL_TIMEOUT: {
    exit: EXIT.timeout,
    meaning: 'a node did not respond in time; the request may have taken effect',
    hint: 'check `roost nodes` and `roost ps` before you retry',
  },
  CONNECTION_LOST: {
    exit: EXIT.unreachable,
    meaning: 'the connection was lost before the reply arrived; the request may have taken effect',
    hint: 'check `roost nodes` and `roost ps` before you retry',
  },
  GROUP_DISSOLVED: {
    exit: EXIT.notFound,
    meaning: 'the replica group of a removed volume has been freed',
    hint: 'try again',
  },
  GROUP_UNREACHABLE: {
    exit: EXIT.unreachable,
    meaning:
      "a replica group's leader did not respond in time; unless the error is marked certain, the request may have taken effect",
    hint: 'check with `roost nodes` that a majority of the replicas is up, and try again',
  },
  SESSION_EXPIRED: {
    exit: EXIT.failed,
    meaning: "the client's session with a replica group expired; the request may have taken effect",
    hint: 'check whether the request took effect before you retry',
  },
  PROTOCOL_MISMATCH: {
    exit: EXIT.conflict,
    meaning: 'another machine has another protocol version',
    hint: 'upgrade roost on the machine with the lower one',
  },
  PROTOCOL_UNKNOWN: {
    exit: EXIT.failed,
    meaning: 'the other node does not support this protocol or version',
    hint: 'check that both nodes run the same versions of roost and its plugins',
  },
  BUSY: { exit: EXIT.failed, meaning: 'a queue is full', hint: 'try again in a moment' },
  CANCELLED: { exit: EXIT.interrupted, meaning: 'the operation was cancelled', hint: 'run the command again' },
  TIMEOUT: { exit: EXIT.timeout, meaning: 'the operation timed out', hint: 'try again with a longer timeout' },
  // daemon
  DAEMON_UNREACHABLE: {
    exit: EXIT.unreachable,
    meaning: 'the daemon on this machine is not responding',
    hint: 'start the daemon with `roost up`',
  },
  NODE_LEAVING: {
    exit: EXIT.unreachable,
    meaning: 'the node is shutting down and did not accept the request',
    hint: 'use another node, or try again after this one has restarted',
  },
  IDENTITY_IN_USE: {
    // A service manager does not retry after this status.
    exit: EXIT.usage,
    meaning: "another daemon was already running with this node's key",
    hint: 'give this machine its own identity with `roost node reset-identity`; to replace the other machine instead, stop that one for good and run `roost node restore --in-place` here',
  },
  BACKUP_INVALID: {
    exit: EXIT.usage,
    meaning: 'the file is not an intact backup',
    hint: 'nothing was changed; copy the file again, or use another backup',
  },
  DAEMON_RUNNING: {
    exit: EXIT.conflict,
    meaning: 'another daemon is using this data directory',
    hint: 'inspect it with `roost status`, or stop it with `roost down`',
  },
  DAEMON_VERSION_MISMATCH: {
    exit: EXIT.conflict,
    meaning: 'the running daemon has another version of roost than the command',
    hint: 'restart it: `roost down && roost up --detach`, or `roost service restart`',
  },
  DAEMON_START_FAILED: {
    exit: EXIT.failed,
    meaning: 'the daemon exited during start-up',
    hint: 'run `roost up` in the foreground to see the cause',
  },
  CONVERGE_FAILED: {
    exit: EXIT.failed,
    meaning: 'a machine could not bring itself to its profile',
    hint: 'see `roost fleet verify`; correct the profile or the machine, and roll out again',
  },
  SERVICE_FAILED: {
    exit: EXIT.failed,
    meaning: 'the service could not be installed, started or stopped',
    hint: 'see `roost service status`',
  },
  NOT_JOINED: {
    exit: EXIT.notFound,
    meaning: 'this machine is not in a grid, and was not asked to create one',
    hint: 'run `roost join TICKET`, or create a new grid with `roost up --grid NAME`',
  },
  PORT_TAKEN: {
    exit: EXIT.conflict,
    meaning: 'the port is already in use',
    hint: 'choose another port; `--port 0` picks a free one',
  },
  ADDRESS_UNAVAILABLE: {
    exit: EXIT.usage,
    meaning: 'the address does not belong to this machine',
    hint: 'see `roost doctor` for the addresses of this machine',
  },
  DIRECTORY_UNWRITABLE: {
    exit: EXIT.failed,
    meaning: 'a required directory is not writable',
    hint: 'fix its permissions, or choose another directory with --data',
  },
  DISK_FULL: {
    exit: EXIT.failed,
    meaning: 'there is no space left on the disk',
    hint: 'free some disk space; no acknowledged data has been lost',
  },
  STORE_FAILED: {
    exit: EXIT.failed,
    meaning: 'the database in the data directory could not be read or written',
    hint: 'check the disk with `roost doctor`',
  },
  REPLICA_OUTDATED: {
    exit: EXIT.conflict,
    meaning: "this version of roost or of a plugin cannot read a replica group's log or snapshot",
    hint: 'on that machine, install a version that accepts all commands and rows of the others; no data has been lost',
  },
  KEY_INVALID: {
    exit: EXIT.failed,
    meaning: 'a key file is corrupt or readable by other users',
    hint: 'restore it from a backup, or `chmod 600` it',
  },
  NODE_TOO_OLD: {
    exit: EXIT.failed,
    meaning: 'this version of Node.js is too old',
    hint: 'use the bundled Node.js by running `./roost` or `npx roost`',
  },
  PLUGIN_FAILED: {
    exit: EXIT.failed,
    meaning: 'a plugin failed to load, start or handle a request',
    hint: "see the plugin's error in `roost status`",
  },
  ALREADY_JOINED: {
    exit: EXIT.conflict,
    meaning: 'this machine is already a member of a grid',
    hint: 'run `roost leave` first, or add `--context NEW-NAME` to be in both grids',
  },
  // nodes, jobs, records and objects
  NODE_NOT_FOUND: { exit: EXIT.notFound, meaning: 'no node has this id', hint: 'list nodes with `roost nodes`' },
  CONTEXT_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no context has this name',
    hint: 'list contexts with `roost context ls`',
  },
  SESSION_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the member has no session or SSH key with this name or id',
    hint: 'list them with `roost vo sessions` and `roost vo ssh-key`',
  },
  MEMBER_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no member has this name or id',
    hint: 'list members with `roost vo members`',
  },
  JOB_NOT_FOUND: { exit: EXIT.notFound, meaning: 'no job has this id', hint: 'list recent jobs with `roost ps --all`' },
  JOB_SEALED: {
    exit: EXIT.failed,
    meaning: "a job's command is encrypted, and no machine that has its key gives it out",
    hint: 'start the machine at which the job was submitted, or one on which it may run',
  },
  RESULTS_UNAVAILABLE: {
    exit: EXIT.failed,
    meaning: "the node that ran the unit is unavailable, and the unit's backup lacks this file or output",
    hint: 'start or upgrade that node and try again; to back up more, raise `plugins.aem.resultBackup` on the workers',
  },
  OUTPUT_ROTATED: {
    exit: EXIT.notFound,
    meaning: "the start of the unit's output was discarded by log rotation",
    hint: 'read from the offset given in the error, as `roost logs` does',
  },
  OUTPUT_MIXED: {
    exit: EXIT.failed,
    meaning: 'the job was restarted, and the stdout of its attempts could not be made into one complete output',
    hint: 'read each attempt with `roost logs JOB --attempt NUMBER`',
  },
  UNIT_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the job has no such unit',
    hint: 'list its units with `roost show JOB`',
  },
  PROCESS_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no process has this id',
    hint: "list this machine's processes with `ps`",
  },
  ID_AMBIGUOUS: { exit: EXIT.usage, meaning: 'the prefix matches more than one id', hint: 'use a longer prefix' },
  ROUTE_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the daemon has no such route',
    hint: 'see GET /openapi.json for the available routes',
  },
  RECORD_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the directory has no record under this key',
    hint: 'the record may have expired or not have propagated yet; try again',
  },
  RECORD_REFUSED: {
    exit: EXIT.failed,
    meaning: 'no node accepted the directory record',
    hint: 'try again when more nodes are up',
  },
  RECORD_STALE: {
    exit: EXIT.failed,
    meaning: 'the directory record has expired or been superseded',
    hint: 'check the clocks of both machines',
  },
  APPLICATION_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no live node publishes an application with this name',
    hint: 'list published applications with `roost app find`',
  },
  ENDPOINT_UNREACHABLE: {
    exit: EXIT.unreachable,
    meaning: "none of the application's endpoints is reachable",
    hint: 'check that the application listens on the endpoints shown by `roost app find`',
  },
  OBJECT_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the node does not store this file chunk',
    hint: 'try another replica; `roost fs where` lists them',
  },
  UPLOAD_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the multipart upload has been completed or aborted, or has expired',
    hint: 'start a new upload',
  },
  CHECKSUM_MISMATCH: {
    exit: EXIT.usage,
    meaning: 'the uploaded data does not match the checksum that was sent with it',
    hint: 'nothing was written; check that the source is not changing, and upload it again',
  },
  OBJECT_CORRUPT: {
    exit: EXIT.failed,
    meaning: 'a file chunk does not match its hash',
    hint: 'try another replica; corrupt chunks on disk are quarantined automatically',
  },
  STORE_FULL: {
    exit: EXIT.failed,
    meaning: "the node's file store is full",
    hint: "delete files, increase the store's capacity or use another node",
  },
  CONTROLLER_UNKNOWN: {
    exit: EXIT.conflict,
    meaning: 'the node has a different controller on record for these jobs',
    hint: 'no action is needed; the current controller retries automatically',
  },
  CONTROLLER_SUPERSEDED: {
    exit: EXIT.conflict,
    meaning: "another node has taken over this controller's jobs; the request had no effect",
    hint: 'try again to reach the new controller',
  },
  CONFLICT: {
    exit: EXIT.conflict,
    meaning: 'the operation is not allowed in the current state',
    hint: 'check the state (for a job, `roost show JOB`) and try again',
  },
  UNSCHEDULABLE: {
    exit: EXIT.unschedulable,
    meaning: 'no set of nodes can run this job',
    hint: "test the job's `where` expression with `roost find`",
  },
  IMAGE_UNAVAILABLE: {
    exit: EXIT.failed,
    meaning: 'a container image was not found in its registry, or the registry refused access or did not answer',
    hint: 'check the name and tag, and run `docker login` for a private image',
  },
  UNIT_FAILED: {
    exit: EXIT.failed,
    meaning: 'a unit could not be started',
    hint: 'see `roost show JOB` for the cause',
  },
  // files (POSIX names)
  ENOENT: {
    exit: EXIT.notFound,
    meaning: 'no such file or directory',
    hint: 'check the path with `roost fs ls`',
  },
  EEXIST: {
    exit: EXIT.conflict,
    meaning: 'the file or directory already exists',
    hint: 'choose another name',
  },
  ENOTDIR: {
    exit: EXIT.conflict,
    meaning: 'a path component is not a directory',
    hint: 'check the path with `roost fs ls -l`',
  },
  EISDIR: {
    exit: EXIT.conflict,
    meaning: 'the path is a directory, but a file is required',
    hint: 'specify a file, or use `-r` to copy or remove the whole directory',
  },
  ENOTEMPTY: {
    exit: EXIT.conflict,
    meaning: 'the directory is not empty',
    hint: 'use `roost fs rm -r` to remove the directory and its contents',
  },
  EACCES: {
    exit: EXIT.denied,
    meaning: 'the permissions of the file or directory deny access',
    hint: 'ask the owner to grant access with `roost fs chmod`',
  },
  EPERM: {
    exit: EXIT.denied,
    meaning: 'the operation is restricted to the owner of the file or volume',
    hint: 'look up the owner with `roost fs stat`',
  },
  EXDEV: {
    exit: EXIT.usage,
    meaning: 'the two paths are on different volumes',
    hint: 'use `roost fs cp` to copy between volumes',
  },
  EBUSY: {
    exit: EXIT.conflict,
    meaning: 'the file is pinned',
    hint: 'list its pins with `roost fs stat`, and remove one with `roost fs unpin`',
  },
  EROFS: {
    exit: EXIT.failed,
    meaning: 'snapshots and files on sealed volumes are read-only',
    hint: 'make a writable copy with `roost fs cp`',
  },
  ELOOP: {
    exit: EXIT.failed,
    meaning: 'too many levels of symbolic links',
    hint: 'check the link targets with `roost fs stat`',
  },
  ENAMETOOLONG: {
    exit: EXIT.usage,
    meaning: 'a name exceeds 255 bytes or a path exceeds 4,096 bytes',
    hint: 'use a shorter name or path',
  },
  EINVAL: {
    exit: EXIT.usage,
    meaning: 'the operation is not valid for this file or directory',
    hint: 'check the arguments, and inspect the path with `roost fs stat`',
  },
  EDQUOT: {
    exit: EXIT.failed,
    meaning: 'the quota of the volume or of its owner is exceeded',
    hint: 'check usage with `roost fs df`, and delete files to free space',
  },
  RECEIPTS_EXPIRED: {
    exit: EXIT.failed,
    meaning: 'a full store has freed space since the data was uploaded',
    hint: 'the file was not changed; write it again, and upgrade roost on this machine if that fails too',
  },
  ARCHIVE_INVALID: {
    exit: EXIT.failed,
    meaning: 'the file is not an intact tar archive',
    hint: 'the entries before the damage were imported; check the file with `tar tf`',
  },
  FILE_ARCHIVED: {
    exit: EXIT.conflict,
    meaning: "the file's contents are only in an archive",
    hint: 'a recall from tape can take hours; jobs that stage the file recall it themselves',
  },
  ENOSPC: {
    exit: EXIT.failed,
    meaning: 'too few stores have free space',
    hint: 'check free space with `roost fs df`; delete files, add a machine or reduce the number of copies',
  },
  ESTALE: {
    exit: EXIT.conflict,
    meaning: 'the file has changed since it was read',
    hint: 'read the file again and retry',
  },
  EAGAIN: {
    exit: EXIT.conflict,
    meaning: 'another client has locked the file or byte range',
    hint: 'list the locks with `roost fs locks`, or use `--wait`',
  },
  ENOLCK: {
    exit: EXIT.conflict,
    meaning: 'a lock expired because it was not renewed, or there are too many locks',
    hint: 'lock the file again, and check whether another client has changed it',
  },
  STORES_UNREACHABLE: {
    exit: EXIT.unreachable,
    meaning: "too few of the file's stores are reachable",
    hint: "check the stores with `roost fs df`, and the file's replicas with `roost fs where`",
  },
  DIRECTORY_BUSY: {
    exit: EXIT.conflict,
    meaning: 'a mount is still saving a directory that it has just created',
    hint: 'try again in a few seconds',
  },
  MOUNT_FAILED: {
    exit: EXIT.failed,
    meaning: 'a volume could not be mounted or unmounted',
    hint: 'see docs/guides/mount.md for what a mount needs',
  },
  WRITES_LOST: {
    exit: EXIT.failed,
    meaning: 'a mount could not save everything that programs wrote to it',
    hint: 'check the files that were written last, and write them again',
  },
  CURSOR_EXPIRED: {
    exit: EXIT.conflict,
    meaning: 'the changes since this cursor are no longer known',
    hint: 'start a new watch without a cursor, and then list the files to catch up',
  },
  VOLUME_OFFLINE: {
    exit: EXIT.unreachable,
    meaning: 'this machine uses the volume offline, and the operation needs a quorum',
    hint: 'start the machines that are down (see `roost nodes`), and try again',
  },
  VOLUME_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the volume does not exist',
    hint: 'list volumes with `roost fs ls`, or create one with `roost fs create`',
  },
  HOST_UNREACHABLE: {
    exit: EXIT.unreachable,
    meaning: "an external host is unreachable or denied access to the daemon's user",
    hint: 'check the address, and that it is reachable from the machine that runs the transfer',
  },
  TRANSFER_FAILED: {
    exit: EXIT.failed,
    meaning: 'some files could not be copied, or an external server refused an upload or download',
    hint: 'check the remote path and your permissions on the server',
  },
  LDAP_FAILED: {
    exit: EXIT.failed,
    meaning: 'an LDAP search failed, or its reply was empty or incomplete',
    hint: 'check the server and the file; see docs/operations/sites.md#groups-from-ldap',
  },
  ROLLOUT_INCOMPLETE: {
    exit: EXIT.failed,
    meaning: 'a rollout failed, was stopped, or did not change every selected machine',
    hint: 'see `roost fleet rollout status`',
  },
  ROLLOUT_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no rollout has this number',
    hint: 'list the rollouts with `roost fleet rollout ls`',
  },
  NOT_ENROLLED: {
    exit: EXIT.denied,
    meaning: 'the machine is not enrolled in fleet management',
    hint: 'its owner can run `roost fleet enroll` on it',
  },
  ACTION_FAILED: {
    exit: EXIT.failed,
    meaning: 'a fleet action did not succeed on every selected machine',
    hint: 'see `roost fleet actions --all`',
  },
  PROFILE_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'the fleet profile, its version or a value in it does not exist',
    hint: 'list the stored versions with `roost fleet history`',
  },
  ACTION_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no fleet action has this name or handle',
    hint: 'list the handles with `roost fleet actions`, or the names with `roost fleet show NODE actions`',
  },
  SPACE_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no space has this name',
    hint: 'list the spaces with `roost space ls`, or create one with `roost space create NAME`',
  },
  SPACE_EXISTS: {
    exit: EXIT.conflict,
    meaning: 'a space with this name already exists',
    hint: 'use it, or choose another name',
  },
  SPACE_FULL: {
    exit: EXIT.conflict,
    meaning: 'a space has too many objects, or the grid has too many spaces',
    hint: 'remove objects, give them lifetimes, or use another space',
  },
  KEY_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no shared object has this key',
    hint: 'it may have expired; list the objects with `roost space object ls`',
  },
  VERSION_MISMATCH: {
    exit: EXIT.conflict,
    meaning: 'a shared object does not have the expected version',
    hint: 'nothing was changed; read the current version and try again',
  },
  HISTORY_TRIMMED: {
    exit: EXIT.conflict,
    meaning: 'a subscriber or watcher has missed entries that are no longer retained',
    hint: 'read the current state again, or use `--after 0` to start with the oldest retained entry',
  },
  ALERT_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no such alert rule or silence exists',
    hint: 'list the rules with `roost alerts rules`',
  },
  NOTIFICATION_FAILED: {
    exit: EXIT.failed,
    meaning: 'a test notification was not delivered',
    hint: 'check the target with `roost alerts notify`, then test again',
  },
  TOKEN_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no API token has this id or name',
    hint: 'list the tokens with `roost serve api token ls`',
  },
  TRANSFER_NOT_FOUND: {
    exit: EXIT.notFound,
    meaning: 'no transfer has this id',
    hint: "list this machine's transfers with `roost fs transfers`",
  },
  SIMULATION_TOO_LARGE: {
    exit: EXIT.failed,
    meaning: 'a simulation is estimated to need more memory than the machine has',
    hint: 'use fewer --nodes, try anyway with --force, or use larger machines with `roost sim sweep --on-grid`',
  },
  SWEEP_FAILED: {
    exit: EXIT.failed,
    meaning: 'some runs of a sweep failed or could not be saved',
    hint: 'the other runs are saved; fix the cause and repeat the command',
  },
  SIMULATION_VIOLATION: {
    exit: EXIT.failed,
    meaning: 'a simulation violated an invariant',
    hint: 'run the printed replay command to reproduce it',
  },
  INTERNAL: {
    exit: EXIT.failed,
    meaning: 'internal error',
    hint: 'please report this bug, including the output with `--verbose`',
  },
} as const satisfies Record<string, CodeMeaning>

export type ErrorCode = keyof typeof ERROR_CODES
