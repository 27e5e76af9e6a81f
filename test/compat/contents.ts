// What the recorded grids contain. The scripts run in a sandbox, on n1 unless they say otherwise; see prelude.sh.
// Ada owns n1, Bob n2 and Cy n3.

export interface Content {
  readonly name: string
  /** The first release that can write it. */
  readonly since: string
  /** Runs with the old release, on the whole grid. */
  readonly write?: string
  /** Runs after n3 has stopped. */
  readonly writeWithoutN3?: string
  /** Runs after the reads, once n2 has been killed too. */
  readonly writeLast?: string
  /** Scripts that change nothing. Today's build must print what the old release did, and may add JSON fields. */
  readonly reads?: readonly string[]
  /** Edits a recorded output to what a migration must have made of it. Without a result, `proceed` covers that read. */
  readonly migrate?: (read: string, before: any) => unknown
  /** A script for today's build, which runs after all reads, and its output. */
  readonly proceed?: readonly [script: string, output: string]
  /** Whether it may be gone after 60 days. */
  readonly expires?: true
}

const json = (...lines: string[]): string[] => lines.map((line) => `roost --json ${line}`)

const FIRST: readonly Content[] = [
  {
    // A replica takes a snapshot after 4 MiB of log. So n1 and n2 have one of `plain`, and n3 has only a log.
    name: 'Raft snapshots',
    since: '0.1',
    writeWithoutN3: `mkdir filler; perl -e 'symlink "filler/" x 570, "filler/$_" for 1..1200'
      eventually 'roost fs put -r filler plain:/filler'; rm -r filler`,
    reads: ['inventory plain:/filler | sha256sum'],
  },
  {
    name: 'identities, labels and the policy',
    since: '0.1',
    write: `on n2; roost node label Site=lyon gpu.driver=550
      on n1; echo 'forbid (principal, action == Action::"fs.make", resource == Volume::"early");' | roost vo policy set -`,
    writeWithoutN3: `echo 'forbid (principal, action == Action::"fs.make", resource == Volume::"forbidden");' | roost vo policy set -`,
    reads: [
      'for machine in n1 n2; do on $machine; roost --json status | tee status | field id; field fingerprint <status; done',
      ...json('vo policy show'),
      `roost --json find 'Site == "lyon" && gpu.driver == 550' -n 1 | field name`,
    ],
    proceed: [`on n3; eventually 'roost vo policy show | grep -q forbidden'; refusal fs mk forbidden`, 'DENIED\n'],
  },
  {
    name: 'a volume with links, attributes, ACLs, a group and a snapshot',
    since: '0.1',
    write: `on n2; roost fs mk bobs; remember bob "$(roost --json fs stat bobs:/ | field owner)"
      on n1; roost fs mk plain --quota 1GiB
      mkdir -p tree/dir/empty
      for part in one two three; do repeat $part 900000; done >tree/large
      printf first >tree/small; echo 'for bob' >tree/named; echo 'for staff' >tree/grouped; echo secret >tree/private
      echo true >'tree/dir/größe 1.sh'; chmod 750 tree/dir/*.sh; chmod 600 tree/{named,private}; chmod 640 tree/grouped
      roost fs put -r tree plain:/tree; rm -r tree
      roost fs ln -s small plain:/tree/link; roost fs ln plain:/tree/large plain:/tree/dir/alias
      roost fs attr plain:/tree/large run=7 site=ulm
      roost fs acl plain:/tree/named user:$bob:r; roost fs acl plain:/tree/dir default:user:$bob:rwx
      roost fs group plain staff $bob; roost fs chgrp staff plain:/tree/grouped
      roost fs snap make plain monday
      printf second | roost fs put - plain:/tree/small`,
    writeWithoutN3: `repeat late 100000 >late; eventually 'roost fs put late plain:/tree/late'; roost fs mv plain:/tree/dir/empty plain:/tree/moved`,
    reads: [
      'inventory plain:/tree',
      'inventory plain:/.snap/monday/tree',
      ...json('fs ls -l plain:/tree', 'fs snap ls plain', 'fs attr plain:/tree/large', 'fs policy plain'),
      ...json('fs acl plain:/tree/named', 'fs acl plain:/tree/dir', 'fs group plain staff'),
      'on n2; roost fs cat plain:/tree/{named,grouped}; refusal fs cat plain:/tree/private',
    ],
    // Files lose their own group and ACL, and the group bits that their directory's would now get.
    migrate(read, before) {
      if (read.startsWith('on n2')) return undefined
      if (read.endsWith('acl plain:/tree/named'))
        return { files: [{ ...before.files[0], entries: ['user::rw-', 'group::r--', 'other::---'] }] }
      if (read.endsWith('ls -l plain:/tree'))
        return { entries: before.entries.map(({ group: _group, ...one }: any) => one) }
      if (read !== 'inventory plain:/tree') return before
      return before.map((line: string) => line.replace('1.sh -rwxr-x---', '1.sh -rwx------'))
    },
    proceed: [
      `on n3; eventually 'roost fs cat plain:/tree/late | cmp - $TOP/n1/late'; refusal fs cat plain:/tree/named
      on n2; for name in named grouped private; do refusal fs cat plain:/tree/$name; done
      on n1; { roost doctor || true; } | grep -o 'rights to [0-9]* files'
      roost fs access plain:/tree/grouped | tail -1
      repeat more 200000 >more; roost fs put --append more plain:/tree/late >/dev/null
      roost fs cat plain:/tree/late | cmp - <(cat late more)`,
      `${'EACCES\n'.repeat(4)}rights to 3 files\nbefore the upgrade to 0.5 it had -rw-r-----, group staff\n`,
    ],
  },
  {
    name: 'an encrypted volume',
    since: '0.1',
    write: `roost fs mk secret --encrypted; repeat hidden 70000 | roost fs put - secret:/large
      printf first | roost fs put - secret:/small; roost fs snap make secret monday`,
    writeWithoutN3: `printf second >small; eventually 'roost fs put small secret:/small'`,
    reads: ['inventory secret:/', 'roost fs cat secret:/.snap/monday/small'],
    proceed: [
      'echo more | roost fs put --append - secret:/large >/dev/null; roost fs cat secret:/large | tail -1',
      'more\n',
    ],
  },
  {
    name: 'finished jobs with their logs, usage and unfetched results',
    since: '0.1',
    write: `submit finished '{ run: echo result | tee out, where: Name == "n2", stage: { out: [out] } }'
      submit failed '{ run: echo broken >&2; exit 3, where: Name == "n1", labels: { team: film } }'
      submit array '{ run: echo element, where: Name != "n3", array: 1-3 }'
      roost wait $finished $array; roost wait $failed || true`,
    writeWithoutN3: `submit late '{ run: echo late, where: Name == "n2" }'; roost wait $late`,
    reads: [
      ...json('show $finished', 'show $failed', 'show $array', 'show $late', 'usage --job $finished', 'events $failed'),
      'for job in $finished $failed $late; do roost logs $job 2>&1; done; roost logs $array | sort',
    ],
    proceed: ['mkdir fetched; cd fetched; roost get $finished >/dev/null; cat out', 'result\n'],
    expires: true,
  },
  {
    name: 'queued and held jobs',
    since: '0.1',
    write: `submit queued '{ run: cat small, where: Ready == true, stage: { from: { small: "secret:/small" } } }'
      submit held '{ run: echo released, where: Ready == true }'`,
    writeWithoutN3: `eventually 'roost hold $held'`,
    reads: json('show $queued', 'show $held'),
    proceed: [
      `(on n3; roost node label Ready=true >/dev/null); roost wait $queued >/dev/null; roost logs $queued
      roost --json show $held | field state; roost release $held >/dev/null; roost wait $held >/dev/null; roost logs $held`,
      'secondheld\nreleased\n',
    ],
  },
  {
    name: 'a checkpoint, and a job that was running',
    since: '0.1',
    write: `for job in saved running; do
        submit $job "{ checkpoint: true, where: Name != \\"n3\\",
          run: 'test -e state && exec cat state; echo $job >state; touch $HOME/$job; sleep 9999' }"
        eventually "test -e $job"; eventually "roost checkpoint \${!job}"
      done
      roost cancel $saved`,
    proceed: [
      'for job in $(roost --json restart $saved | field id) $running; do roost wait $job >/dev/null; roost logs $job; done',
      'saved\nrunning\n',
    ],
    expires: true,
  },
  {
    name: 'a reservation',
    since: '0.1',
    write: `roost reserve create --from 10h --for 1h --cores 1 --name course --where 'Name == "n2"'`,
    reads: json('reserve ls'),
    expires: true,
  },
]

const SECOND: readonly Content[] = [
  {
    name: 'a held job with a folder and a secret',
    since: '0.2',
    write: `mkdir project; cd project; echo sent >input; for name in {1..20}; do echo $name >small-$name; done
      TOKEN=sesame submit folder '{ run: test "$TOKEN" = sesame && cat input small-17, where: Name == "n2" }' --here --copy --hold --secret TOKEN
      echo changed since >input`,
    reads: json('show $folder'),
    proceed: ['roost release $folder >/dev/null; roost wait $folder >/dev/null; roost logs $folder', 'sent\n17\n'],
  },
  {
    name: 'groups, quotas, the audit log and the recovery key',
    since: '0.2',
    write: `roost vo group add staff bob; roost vo quota set bob --cores 1 --core-hours 100 --storage 1MiB; roost vo backup recovery
      on n2; eventually 'roost vo quota | grep 100'; roost run --where 'Name == "n2"' true; repeat bob 100000 | roost fs put - bobs:/used`,
    writeWithoutN3: 'roost vo group add staff cy',
    reads: json('vo group list', 'vo members', 'vo audit staff', 'vo quota show bob'),
    proceed: [
      `roost vo audit --verify >/dev/null
      on n2; refusal run --cores 2 true; repeat over 2000000 | refusal fs put - bobs:/over; roost run echo within 2>/dev/null`,
      'QUOTA_EXCEEDED\nEDQUOT\nwithin\n',
    ],
  },
  {
    name: "an owner's offer, node policy and history",
    since: '0.2',
    write: `on n2; roost node offer --disk 700MiB
      echo '@reason("never") forbid (principal in Group::"banned", action, resource);' | roost node policy set -`,
    reads: [
      'on n2; roost node policy show',
      `on n2; roost --json node offer | grep -o '"lent": *734003200'`,
      'on n2; roost --json history offer',
    ],
  },
  {
    name: "a client's login, context and receipts",
    since: '0.2',
    write: `ticket=$(roost --json invite --self | field ticket)
      on laptop; roost up --detach --name laptop --listen 127.0.0.1 --port 7704 --client --join $ticket
      submit remote '{ run: echo remote, where: Name == "n1" }' --hold; roost context rename default lab; roost down`,
    proceed: [
      `on laptop; start laptop; roost --json context list | field name; eventually 'roost fs cat plain:/tree/private'
      roost release $remote >/dev/null; roost wait $remote >/dev/null; roost logs $remote; roost down >/dev/null`,
      'lab\nsecret\nremote\n',
    ],
  },
  {
    name: 'a shared daemon, its guest and a handover',
    since: '0.2',
    write: `roost node guests on; ticket=$(roost --json invite | field ticket)
      on guest; ROOST_USER_NAME=dee roost join $ticket --via user
      eventually 'roost fs mk thesis'; echo private | roost fs put - thesis:/draft; roost fs chmod 600 thesis:/draft
      on n1; roost vo handover dee bob; on n2; eventually 'roost fs cat thesis:/draft'`,
    reads: ['on n2; roost fs cat thesis:/draft'],
    proceed: [
      `roost vo handover --undo dee >/dev/null; on guest; eventually 'roost fs cat thesis:/draft'`,
      'private\n',
    ],
  },
  {
    name: 'alert rules and the Prometheus endpoint',
    since: '0.2',
    write: `roost alerts add busy 'Cores < 0'; roost prometheus on --port 7710`,
    reads: [...json('prometheus'), `roost alerts rules | grep -o 'Cores *< *0'`],
  },
  {
    name: 'metrics and published rows',
    since: '0.2',
    write: `roost sql publish runs loss=0.25`,
    reads: [
      `roost sql --allow-partial --csv "SELECT CAST(min(time) / 60 AS INTEGER) FROM metrics WHERE name = 'load' AND node = 'n1'" | tail -1`,
      `on n2; roost sql --allow-partial --csv 'SELECT loss FROM runs'`,
    ],
    expires: true,
  },
  {
    name: 'a large array, a job with mounts, and a notification cursor',
    since: '0.2',
    write: `submit many '{ run: echo element, array: 1-100, where: Name != "n3" }'; roost wait $many
      submit mounting '{ run: "true", volumes: [plain], mounts: ["plain:/"], hold: true }'
      submit told "{ run: 'test -e $TOP/upgraded || sleep 9999', where: Name == \\"n1\\", notify: { mail: ada@example.org, on: [begin, end] } }"
      eventually 'grep ^Subject $TOP/mail'`,
    reads: [...json('show $many', 'usage --job $many', 'show $mounting'), 'roost logs $many | sort | sha256sum'],
    proceed: [`roost wait $told >/dev/null; eventually 'grep -q "^Subject.* done" $TOP/mail'`, ''],
    expires: true,
  },
  {
    name: 'S3 keys and an exported volume',
    since: '0.2',
    write: `roost fs export plain:/tree tree.tar; roost fs s3 serve --port 7711; roost fs s3 key reader --read-only`,
    reads: json('fs s3 key reader --read-only'),
    proceed: ['roost fs import tree.tar plain:/imported >/dev/null; roost fs cat plain:/imported/link', 'second'],
  },
  {
    name: 'spaces',
    since: '0.2',
    write: `roost space create lab --others read; roost object put best 7 --space lab; roost object put common 1`,
    writeWithoutN3: `eventually 'roost object put best 8 --space lab'`,
    reads: ['on n2; roost --json object get best --space lab'],
    proceed: [
      `roost object get common --space old_default; roost object put best 9 --space lab >/dev/null; on n3; roost object get best --space lab`,
      '1\n9\n',
    ],
  },
  {
    name: 'a topic and a TES task',
    since: '0.2',
    write: `roost topic publish news hello --space lab
      remember task "$(tes tasks -d '{"name":"stored","executors":[{"image":"node://none","command":["true"]}]}' | field id)"`,
    reads: [...json('topic subscribe news --after 0 --count 1 --space lab'), 'tes "tasks/$task?view=FULL"'],
    expires: true,
  },
  {
    name: "the fleet's profile, rollout and repair",
    since: '0.2',
    write: `mkdir profiles; echo '{ labels: { Rack: 4 }, values: { server: files-1 }, files: { ~/motd: { content: welcome } },
        actions: { greet: { command: echo hello } },
        rules: { mend: { when: Broken == true, for: 0s, run: greet, drain: false, cooldown: 1h } } }' >profiles/all.yaml
      roost fleet enroll --yes; roost node label Broken=true; roost fleet apply profiles; roost fleet rollout --no-drain
      eventually 'roost fleet actions | grep greet'; roost node label Broken=false; roost fleet exec -- echo remembered`,
    reads: json('fleet history', 'fleet rollout list', 'fleet get values'),
    // Only the record of what the old profile installed lets the new one remove the file.
    proceed: [
      `roost fleet verify >/dev/null; cat motd; echo 'labels: { Rack: 5 }' >profiles/all.yaml
      roost fleet apply profiles >/dev/null; roost fleet rollout --no-drain >/dev/null; test ! -e motd`,
      'welcome',
    ],
  },
  {
    name: 'a backup, a restored node with its flags and isolation settings, and an unfinished join',
    since: '0.2',
    write: `on newcomer; roost join no-ticket || true
      on alone; roost up --detach --name alone --listen 127.0.0.1 --port 7705; roost fs mk home --copies 1
      echo saved | roost fs put - home:/note; roost node isolation on --network host
      roost backup node.tar.gz; roost down; roost restore --in-place`,
    proceed: [
      `on newcomer; refusal up --detach --listen 127.0.0.1 --port 7706
      on copy; roost restore $TOP/alone/node.tar.gz >/dev/null; roost up --detach --listen 127.0.0.1 --port 7707 >/dev/null
      eventually 'roost fs cat home:/note'; roost down >/dev/null
      on alone; start alone; eventually 'roost fs cat home:/note'
      roost --json status | field name; roost --json node isolation | field network; roost down >/dev/null`,
      'NOT_JOINED\nsaved\nsaved\nalone\nhost\n',
    ],
  },
]

const THIRD: readonly Content[] = [
  {
    name: 'the files from which a job resumes',
    since: '0.3',
    write: `on n2; roost node label Trains=true; on n1; mkdir training; cd training
      submit resuming "{ run: 'test -e epoch && exec cat epoch; echo 7 | tee epoch >$HOME/trained; sleep 9999', where: Trains == true }" --here --copy --resume
      eventually 'test -s ~/trained'; (on n2; roost node label Trains=false)
      eventually 'roost requeue $resuming'; eventually 'roost --json show $resuming | field state | grep queued'`,
    proceed: [
      '(on n3; roost node label Trains=true >/dev/null); roost wait $resuming >/dev/null; roost logs $resuming',
      '7\n',
    ],
  },
  {
    name: 'the trash and the change log',
    since: '0.3',
    write: `roost fs policy plain --trash 2d; remember cursor "$(roost --json fs watch plain:/ --once | field cursor)"
      mkdir -p papers/old; printf first >papers/draft; repeat deleted 200000 >papers/old/notes
      roost fs sync papers/ plain:/papers; roost fs rm -r plain:/papers/old; printf second | roost fs put - plain:/papers/draft`,
    reads: [
      ...json('fs undelete --list plain:/papers'),
      'roost fs watch plain:/papers --once --cursor $cursor 2>/dev/null | grep -o "plain:/.*"',
    ],
    proceed: [
      `roost fs undelete plain:/papers/old >/dev/null; roost fs undelete plain:/papers/draft --to plain:/papers/earlier >/dev/null
      roost fs cat plain:/papers/old/notes | cmp - papers/old/notes; roost fs cat plain:/papers/{earlier,draft}`,
      'firstsecond',
    ],
    expires: true,
  },
  {
    name: 'an updated job with a queue, a table and manifest 2',
    since: '0.3',
    write: `roost vo queue create short --max-time 3h; mkdir sweep; cd sweep
      repeat numbers 1500000 >numbers; printf 'rate\\nslow\\nfast\\n' >rates.csv
      submit table '{ run: "wc -c <numbers >{rate}.out", where: Name == "nowhere" }' --here --copy --each-row rates.csv --queue short --hold
      roost job update $table --time 2h --where 'Name == "n2"'`,
    reads: json('vo queue ls', 'show $table'),
    proceed: [
      'cd sweep; for verb in release wait get; do roost $verb $table >/dev/null; done; cat {slow,fast}.out',
      '1500000\n1500000\n',
    ],
  },
  {
    // Only that record tells an ignored result, which the next job gets, from any other ignored file.
    name: "the record of a folder's fetched results",
    since: '0.3',
    write: `mkdir fit; cd fit; echo model >.gitignore; roost run --here --copy 'echo epoch >>model'`,
    proceed: [`cd fit; roost run --here --copy 'echo epoch >>model' 2>/dev/null; cat model`, 'epoch\nepoch\n'],
  },
  {
    name: 'a service with a grant for a volume',
    since: '0.3',
    write: `submit service "{ run: 'cat small >$HOME/served; sleep 9999', where: Name != \\"n3\\", stage: { from: { small: 'plain:/tree/small' } } }" --service web --health-cmd true
      eventually 'roost app find | grep web'; rm served`,
    proceed: [
      `eventually 'grep . served'; eventually 'roost app find | grep -q web'; roost cancel $service >/dev/null`,
      'second\n',
    ],
    expires: true,
  },
  {
    name: 'a child job',
    since: '0.3',
    write: `submit parent "{ run: \\"echo 'run: echo child' | roost submit --hold -\\" }" --children 1; roost wait $parent
      remember child "$(roost --json ps --all --parent $parent | field id)"`,
    reads: json('show $child'),
    proceed: ['roost release $child >/dev/null; roost wait $child >/dev/null; roost logs $child', 'child\n'],
    expires: true,
  },
  {
    name: 'a placement rule, a snapshot schedule, appended objects and a dissolved catalog',
    since: '0.3',
    write: `roost fs create placed --copies 2 --where 'Name != "n3"'; roost fs snap schedule placed --every 1d --keep 3
      for part in a b c; do repeat $part 100000 | roost fs put --append - placed:/log; done
      roost fs create gone; roost fs touch gone:/old; roost fs rm-volume gone --yes`,
    reads: ['inventory placed:/', ...json('fs policy placed', 'fs snap schedule placed')],
    proceed: ['roost fs create gone >/dev/null; refusal fs stat gone:/old', 'ENOENT\n'],
  },
  {
    name: "an API token, availability, a cordon and a plugin's state",
    since: '0.3',
    write: `on desk; cp -r $BUILD/examples/plugin tally; mkdir -p .config/roost; echo 'plugins: { ~/tally: {} }' >.config/roost/config.yaml
      roost up --detach --name desk --listen 127.0.0.1 --port 7708 --api-port 7709; roost tally visits --add 3
      roost node availability sometimes; roost node cordon desk --reason dusty
      remember token "$(roost --json api token create --scope read --name dashboard | field token)"; roost down`,
    proceed: [
      `on desk; start desk; roost --json tally visits --add 1 | grep -o '"value": *4' | tr -d ' '; roost nodes | grep -oE 'sometimes|dusty'
      curl -fsS -o /dev/null -H "authorization: Bearer $token" http://127.0.0.1:7709/v1/jobs; roost down >/dev/null`,
      '"value":4\nsometimes\ndusty\n',
    ],
    expires: true,
  },
  {
    name: 'a saved simulator grid',
    since: '0.3',
    write: 'roost sim run selection --nodes 12 --cycles 3 --queries 5 --share 0.3 --seed 1 --reuse grown.grid',
    proceed: [
      `touch -d @0 grown.grid
      roost sim run selection --nodes 12 --cycles 3 --queries 5 --share 0.3 --seed 1 --reuse grown.grid &>/dev/null; stat -c %Y grown.grid`,
      '0\n',
    ],
  },
  {
    name: 'the journal of a mount whose daemon was killed',
    since: '0.3',
    write: `on crashed; roost up --detach --name crashed --listen 127.0.0.1 --port 7713; roost fs mk scratch --copies 1
      mkdir mounted; unshare --map-root-user --mount bash -ec '
        pid=$(roost --json fs mount scratch mounted | grep -oP "pid.: \\K[0-9]+"); mkdir mounted/new; echo early >mounted/new/first
        kill -KILL $(cat $DATA/daemon.pid); echo only in the journal >mounted/new/second; kill -KILL $pid'
      eventually 'grep -r "only in the journal" $DATA/plugins/xfs/journals'`,
    proceed: [
      `on crashed; start crashed; eventually 'roost fs cat scratch:/new/{first,second}'; roost down >/dev/null`,
      'early\nonly in the journal\n',
    ],
  },
]

const FOURTH: readonly Content[] = [
  {
    name: 'archived files, and many small ones',
    since: '0.4',
    write: `mkdir cold; for name in {1..40}; do echo $name >cold/$name; done; repeat frozen 300000 >cold/large
      roost fs put -r cold plain:/cold; roost fs archive --free plain:/cold/large; roost fs archive plain:/cold/7`,
    reads: [
      ...json('fs stat plain:/cold/large', 'fs stat plain:/cold/7'),
      'refusal fs cat plain:/cold/large; roost fs cat plain:/cold/{1..40}',
    ],
    proceed: ['roost fs recall plain:/cold/large >/dev/null; roost fs cat plain:/cold/large | cmp - cold/large', ''],
  },
  {
    name: 'a partial rerun, displaced files, and the backup of results on a machine that is gone',
    since: '0.4',
    write: `mkdir steps; cd steps; echo original >report
      submit partial "{ run: 'test \\$ROOST_ARRAY_INDEX = 1 || test -e $HOME/fixed && echo ok >out-\\$ROOST_ARRAY_INDEX', array: 1-2, where: Name == \\"n1\\" }" --here --copy
      roost wait $partial || true; touch ~/fixed
      remember rerun "$(roost --json rerun $partial --failed --detach | field id)"; roost wait $rerun
      cd ../fit; echo original >report; roost run --here --copy 'echo replaced >report'
      cd; submit backed '{ run: echo survived | tee out, where: Name == "n3", stage: { out: [out] } }'; roost wait $backed
      eventually 'ls $TOP/n[12]/.local/share/roost/plugins/aem/backups/*/* | grep $backed'`,
    reads: [...json('show $rerun'), 'roost logs $backed; cat ~/.local/state/roost/displaced/*/report'],
    proceed: ['cd steps; roost get $rerun &>/dev/null; ls out-*', 'out-1\nout-2\n'],
    expires: true,
  },
  {
    // The quota shrinks after the mount has accepted the data, and before the file is closed.
    name: 'a recovered file',
    since: '0.4',
    write: `on small; roost up --detach --name small --listen 127.0.0.1 --port 7712; roost fs create tight --copies 1
      mkdir mounted; unshare --map-root-user --mount bash -ec '
        roost fs mount tight mounted
        { yes refused | head -c 50000; sleep 0.5; roost fs policy tight --quota 1KiB >&2; } | dd of=mounted/big bs=50000 || true
        roost fs unmount mounted || true'
      roost down; ls ~/.local/state/roost/recovered/*.recovered`,
    proceed: [
      `on small; start small; report=$(roost doctor || true); roost down >/dev/null
      wc -c <"$(grep -o '/[^ ]*[.]recovered' <<<"$report")"`,
      '50000\n',
    ],
  },
  {
    name: 'unmerged offline work',
    since: '0.4',
    write: `for volume in roaming 'locked --encrypted'; do roost fs create $volume --offline; done
      for name in edited removed renamed; do echo $name | roost fs put - roaming:/$name; done; echo old | roost fs put - locked:/old`,
    writeLast: `repeat offline 100000 >offline; eventually 'roost fs put offline roaming:/new'
      echo again | roost fs put --append - roaming:/edited; roost fs rm roaming:/removed; roost fs mv roaming:/renamed roaming:/moved
      eventually 'echo new | roost fs put - locked:/new'; test "$(ls $DATA/plugins/xfs/offline/*/journal | wc -l)" = 2`,
    // The merge of an encrypted volume waits for a command that passes its key.
    proceed: [
      `roost fs cat locked:/{old,new}; eventually '! ls $DATA/plugins/xfs/offline/*/journal' >/dev/null; roost fs cat locked:/new
      on n3; roost fs cat roaming:/new | cmp - $TOP/n1/offline; roost fs ls roaming:/; roost fs cat roaming:/{edited,moved}`,
      'old\nnew\nnew\nedited\nmoved\nnew\nedited\nagain\nrenamed\n',
    ],
  },
]

export const CONTENTS: readonly Content[] = [...FIRST, ...SECOND, ...THIRD, ...FOURTH]

/** The file beside each archive. */
export interface Recording {
  readonly stoppedAt: string
  /** For each content, what the old release printed for each of its reads. */
  readonly contents: Record<string, Record<string, unknown>>
}

/** Parses a JSON document, and splits other output into lines, which may each be JSON. */
export function parseOutput(output: string): unknown {
  if (output.startsWith('{\n')) return JSON.parse(output)
  return output.split('\n').map((line) => (line.startsWith('{') ? JSON.parse(line) : line))
}
