import { ACCOUNT_CHARS } from './metering/index.ts'
import { cgroupLines, commandOf, LEASE_LOOK_S, REAP_ROUNDS_MAX, type ShimOptions } from './shim.ts'
import { systemCall } from './system-calls.ts'

/**
 * The shim once more (shim.ts), with the same files and the same meaning, for units that the nursery begins: it is one process where the shell
 * needs five beside the unit, and sees `true` to its end in half of the time.
 *
 * It also gives the unit pipes, and appends what comes to the files. A program that opens `/dev/stderr`, as `echo >/dev/stderr` does, would else cut
 * the file, and all that was written before would be gone.
 */

/** What `attend` is given. */
export function attendedWords(options: ShimOptions): string[] {
  const { dir, path, timeMs = 0, memoryBytes = 0, graceMs, cgroup } = options
  const { ignored, command } = commandOf(options)
  const numbers = [Math.ceil(timeMs) / 1_000, Math.floor(memoryBytes), graceMs / 1_000]
  return [
    dir,
    path,
    ...numbers.map(String),
    cgroupLines(cgroup),
    options.needsFiles ? '' : 'pipes',
    ignored,
    ...command,
  ]
}

/** System calls without which there is no such shim; `undefined` in them where this machine is another one. */
const CALLS = {
  clock: systemCall('clock_gettime'),
  exit: systemCall('exit_group'),
  prctl: systemCall('prctl'),
  setsid: systemCall('setsid'),
  prlimit: systemCall('prlimit64'),
  sigprocmask: systemCall('rt_sigprocmask'),
  signalfd: systemCall('signalfd4'),
} as const
export const CAN_ATTEND = Object.values(CALLS).every((call) => call !== undefined)

const PR_SET_CHILD_SUBREAPER = 36
const RLIMIT_DATA = 2
const CLOCK_MONOTONIC = 1
/** As Linux has them on all of its 64-bit machines; to load Perl's POSIX for them would double its memory. */
const O_WRONLY_CREAT = 0o101
const O_EXCL = 0o200
const O_NONBLOCK = 0o4000
const F_SETFL = 4
const ENOENT = 2
const [SIGPIPE, SIGCHLD] = [13, 17]
const [SIG_BLOCK, SIG_UNBLOCK] = [0, 1]
export const WNOHANG = 1

/** How often a unit that is suspended beyond its time limit is looked at. */
const SUSPENDED_LOOK_S = 0.2

/** Output that the disk does not take is tried again after so long, and its unit waits meanwhile; after so many tries it is given up. */
const FULL_LOOK_S = 1
const FULL_TRIES_MAX = 600
/** What a pipe holds. A program can make it hold sixteen times as much (pipe(7)), which is read when the unit has ended. */
const PIPE_BYTES = 65_536
const PIPE_READS_MAX = 17

/**
 * `lead_session`, `become_subreaper`, `hear_children`, `leave`, and `attend`, which runs a unit's command and sees it to its end. It returns only where nothing is left of the
 * unit, and may then be called for another. Time is that of the monotonic clock, which neither jumps nor goes on while the machine sleeps.
 */
export const PERL_SHIM = `
sub become_subreaper { syscall(${CALLS.prctl}, ${PR_SET_CHILD_SUBREAPER}, 1, 0, 0, 0) == 0 }

sub lead_session { syscall ${CALLS.setsid} }

# The file $woken can be read when a child has ended, here and in all who are forked from here (signalfd(2)). A handler would not do: Perl calls
# it between two of its steps, and so not before a select is over that began just after the signal.
my $woken;
my $chld = pack 'Q', 1 << ${SIGCHLD - 1};
sub hear_children {
  syscall ${CALLS.sigprocmask}, ${SIG_BLOCK}, $chld, 0, 8;
  open $woken, '<&=', syscall ${CALLS.signalfd}, -1, $chld, 8, 0;
}

sub line_of { open my $file, '<', $_[0] or return; my $line = <$file>; $line }

sub make { sysopen my $file, $_[0], ${O_WRONLY_CREAT | O_EXCL} }

# In place, and in one write: a full disk loses nothing.
sub put { sysopen my $file, $_[0], ${O_WRONLY_CREAT} or return; sysseek $file, $_[2], 0 if $_[2]; syswrite $file, $_[1] }

# Perl's own would first free all that it has, and so copy what it shares with the nursery.
sub leave { syscall ${CALLS.exit}, 0 }

sub mark {
  my ($file) = @_;
  my $stat = line_of "/proc/$$/stat";
  my @fields = split / /, substr $stat, 2 + rindex $stat, ')';
  put $file, "$$ $fields[19]\\n";
}

sub uptime { (split / /, line_of '/proc/uptime')[0] }

sub clock {
  syscall ${CALLS.clock}, ${CLOCK_MONOTONIC}, my $time = pack 'qq';
  my ($seconds, $nanoseconds) = unpack 'qq', $time;
  $seconds + $nanoseconds / 1e9;
}

# The pipe is for who may write to the file: he may open it again.
sub open_stream {
  pipe my $from, my $to and open my $file, '>>', $_[0] or return;
  chown((stat $file)[4, 5], $to);
  # He may read it, too, and take what was there a moment ago.
  fcntl $from, ${F_SETFL}, ${O_NONBLOCK};
  { from => $from, to => $to, file => $file, rest => '' };
}

# From the pipe to the file. False where the disk does not take all.
sub relay {
  my ($stream) = @_;
  length $stream->{rest} or sysread($stream->{from}, $stream->{rest}, ${PIPE_BYTES}) // 1 or delete $stream->{from};
  substr $stream->{rest}, 0, syswrite($stream->{file}, $stream->{rest}) || return, '' while length $stream->{rest};
  1;
}

sub bits_of { my $bits = ''; vec($bits, fileno $_, 1) = 1 for @_; $bits }

# Those that were begun beside a unit are no descendants of its shim.
sub marked {
  my $entry = "\\0ROOST_SANDBOX=$_[0]/work\\0";
  opendir my $proc, '/proc';
  local $/;
  grep { /^\\d+$/ && index("\\0" . line_of("/proc/$_/environ"), $entry) >= 0 } readdir $proc;
}

my $account;

sub attend {
  my ($dir, $path, $limit, $memory, $grace, $cgroup, $has_pipes, $ignored, @command) = @_;
  my (%cgroup, @enter);
  for (split /\\n/, $cgroup) {
    my ($what, $file) = split / /, $_, 2;
    $what eq 'enter' ? push @enter, $file : ($cgroup{$what} = $file);
  }
  $0 = "roost-shim $dir";
  $SIG{$_} = sub { } for qw(HUP INT TERM);
  become_subreaper or exit 1;
  put "$dir/usage", $account, ${ACCOUNT_CHARS} or exit 1 if $account;
  mark "$dir/shim" or exit 1;
  make "$dir/claim" or exit 1;
  my $is_leased = sub { uptime() < line_of "$dir/lease" };
  my %due;
  if (-e "$dir/lease") {
    $is_leased->() or put("$dir/exit", 'unleased 0 .'), exit;
    $due{lease} = 0;
  }
  $due{limit} = $limit if $limit;

  my %streams = map { $_ => open_stream("$dir/$_") || exit 1 } $has_pipes ? qw(stdout stderr) : ();
  my ($from, $began) = (uptime, clock);
  my $unit = fork;
  if (defined $unit && !$unit) {
    $SIG{$_} = 'DEFAULT' for qw(HUP INT TERM);
    syscall ${CALLS.sigprocmask}, ${SIG_UNBLOCK}, $chld, 0, 8;
    $has_pipes ? open STDOUT, '>&', $streams{stdout}{to} : open STDOUT, '>>', "$dir/stdout";
    $has_pipes ? open STDERR, '>&', $streams{stderr}{to} : open STDERR, '>>', "$dir/stderr";
    put $_, '0' or exit 126 for @enter;
    syscall ${CALLS.prlimit}, 0, ${RLIMIT_DATA}, pack('QQ', $memory, $memory), 0 if $memory;
    lead_session;
    mark "$dir/group" or exit 126;
    exit 126 if -e "$dir/dead";
    $SIG{$_} = 'IGNORE' for split / /, $ignored;
    $ENV{PATH} = $path;
    exec { $command[0] } @command;
    print STDERR "$command[0]: $!\\n";
    exit($! == ${ENOENT} ? 127 : 126);
  }

  delete $_->{to} for values %streams;
  # Before it leads a group it is told alone.
  my $tell = sub { kill $_[0], -$unit or kill $_[0], $unit };
  my ($now, $status) = (0, defined $unit ? undef : 126 << 8);
  my $end = sub {
    make "$dir/$_[0]";
    $tell->('TERM');
    delete @due{qw(lease limit)};
    $due{kill} = $now + $grace;
  };
  my %look = (
    lease => sub { $is_leased->() ? $due{lease} = $now + ${LEASE_LOOK_S} : $end->('unleased') },
    limit => sub {
      return $due{limit} = $now + ${SUSPENDED_LOOK_S} if -e "$dir/suspended";
      my $ends = $limit + (line_of("$dir/paused") || 0) / 1000;
      $now < $ends ? $due{limit} = $ends : $end->('timeout');
    },
    kill => sub { $tell->('KILL'); delete $due{kill} },
  );
  for my $name (keys %streams) {
    my $stream = $streams{$name};
    $look{$name} = sub {
      delete $due{$name};
      if (relay $stream) { $stream->{tries} = 0 }
      elsif (++$stream->{tries} < ${FULL_TRIES_MAX}) { $due{$name} = $now + ${FULL_LOOK_S} }
      else { delete $stream->{from} }
    };
  }
  my $reap = sub { while ((my $pid = waitpid -1, ${WNOHANG}) > 0) { $status = $? if $pid == $unit } };
  for (;;) {
    $reap->();
    last if defined $status;
    $now = clock() - $began;
    my ($next) = sort { $due{$a} <=> $due{$b} } keys %due;
    if (defined $next && $due{$next} <= $now) { $look{$next}->(); next }
    my $wait = defined $next ? $due{$next} - $now : undef;
    my @heard = grep { $streams{$_}{from} && !exists $due{$_} } keys %streams;
    select(my $ready = bits_of($woken, map { $streams{$_}{from} } @heard), undef, undef, $wait) > 0 or next;
    sysread $woken, my $signals, 4096 if vec $ready, fileno $woken, 1;
    $look{$_}->() for grep { vec $ready, fileno $streams{$_}{from}, 1 } @heard;
  }
  my $to = uptime;

  kill 'KILL', -$unit if $unit;
  for (1 .. ${REAP_ROUNDS_MAX}) {
    $reap->();
    my $left = '';
    if (open my $members, '<', $cgroup{members} || "/proc/$$/task/$$/children") { $left = join ' ', <$members> }
    my @left = (split(' ', $left), -e "$dir/entered" ? marked $dir : ()) or last;
    put $cgroup{freezer}, 'FROZEN' if $cgroup{freezer};
    put $cgroup{kill}, '1' if $cgroup{kill} && -e $cgroup{kill};
    kill 'KILL', @left;
    put $cgroup{freezer}, 'THAWED' if $cgroup{freezer};
    select undef, undef, undef, 0.02;
  }

  for my $stream (values %streams) {
    for (1 .. ${PIPE_READS_MAX}) {
      $stream->{from} or last;
      select undef, undef, undef, ${FULL_LOOK_S} until relay $stream or ++$stream->{tries} >= ${FULL_TRIES_MAX};
    }
  }

  $account = sprintf "0m%.2fs 0m%.2fs\\n0m%.2fs 0m%.2fs\\nuptime $from $to\\n", times;
  if (open my $io, '<', "/proc/$$/io") { $account .= join '', <$io> }
  put "$dir/usage", $account;
  $status ||= ${SIGPIPE} if grep { length $_->{rest} } values %streams;
  my $code = $status & 127 ? 128 + ($status & 127) : $status >> 8;
  my $how = 'exited';
  if ($code && $cgroup{oom} && open my $events, '<', $cgroup{oom}) { /^oom_kill [1-9]/ and $how = 'oom' while <$events> }
  for ('timeout', 'unleased') { $how = $_ if -e "$dir/$_" }
  # Signals are ignored for a wrapper, which tells a death by one as a shell does.
  my $itself = $status & 127 || $ignored ? '' : ' itself';
  put "$dir/exit", "$how $code .$itself\\n" and waitpid(-1, ${WNOHANG}) == -1 or leave;
}
`
