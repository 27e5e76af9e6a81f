# The Perl shim, with the same files and behaviour as shim.sh. ../shim/perl-shim.ts prepends the SYS_ numbers and
# ACCOUNT_CHARS. Time limits use the monotonic clock, which neither jumps nor advances while the machine is asleep.

# The same on all 64-bit Linux systems. Loading the POSIX module for them would double Perl's memory.
sub PR_SET_CHILD_SUBREAPER() { 36 }
sub CLOCK_MONOTONIC() { 1 }
sub CLOCK_BOOTTIME() { 7 }
sub O_WRONLY_CREAT() { 0101 }
sub O_EXCL() { 0200 }
sub O_NONBLOCK() { 04000 }
sub F_SETFL() { 4 }
sub ENOENT() { 2 }
sub EINTR() { 4 }
sub SIGPIPE() { 13 }
sub SIGCHLD() { 17 }
sub SIG_BLOCK() { 0 }
sub SIG_UNBLOCK() { 1 }
sub WNOHANG() { 1 }

# How long an expired lease or a curfew can go unnoticed.
sub LEASE_POLL_S() { 3 }
# How often a frozen unit is frozen again, in case it was sent SIGCONT, and how long a renewal can go unnoticed.
sub FROZEN_POLL_S() { 1 }
# The longest grace period after a lease has expired. The controller counts on it before it starts the job elsewhere.
sub LEASE_GRACE_S() { 5 }
# How long a shortened time limit can go unnoticed.
sub LIMIT_POLL_S() { 3 }
# How often to check a unit that is suspended past its time limit.
sub SUSPENDED_POLL_S() { 0.2 }
# If the disk is full, the unit blocks and the write is retried at this interval, this many times.
sub FULL_POLL_S() { 1 }
sub FULL_TRIES_MAX() { 600 }
# The size of a pipe. A program can enlarge it 16 times (pipe(7)); all of it is drained after the unit exits.
sub PIPE_BYTES() { 65536 }
sub PIPE_READS_MAX() { 17 }
# How many times leftover processes are killed, 20 ms apart, before the exit status is reported anyway.
sub REAP_ROUNDS_MAX() { 250 }

sub become_subreaper { syscall(SYS_prctl, PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0 }

sub start_session { syscall SYS_setsid }

# $child_exited becomes readable when a child exits, in this process and its forks (signalfd(2)). A signal handler would
# not work: Perl defers it, so a select that starts just after the signal would block.
my $child_exited;
my $chld = pack 'Q', 1 << (SIGCHLD - 1);
sub watch_children {
  syscall SYS_sigprocmask, SIG_BLOCK, $chld, 0, 8;
  open $child_exited, '<&=', syscall SYS_signalfd, -1, $chld, 8, 0;
}

# Handles are unbuffered (PERLIO in ../shim/fork-server.ts), so `readline` would read one byte at a time.
sub read_file {
  open my $file, '<', $_[0] or return '';
  my $text = '';
  1 while sysread $file, $text, 4096, length $text;
  $text;
}

sub make { sysopen my $file, $_[0], O_WRONLY_CREAT | O_EXCL }

# Overwrites in place with one write, which works on a full disk.
sub put { sysopen my $file, $_[0], O_WRONLY_CREAT or return; sysseek $file, $_[2], 0 if $_[2]; syswrite $file, $_[1] }

# Perl's exit frees all memory first, which would copy the pages shared with the fork server.
sub exit_now { syscall SYS_exit, 0 }

# Records why the unit's command cannot run, and exits. The line fits in the exit record's disk block.
sub fail_setup {
  my ($dir, $what) = @_;
  my $line = "failed cannot $what: $!\n";
  put "$dir/exit", $line, -s "$dir/exit";
  exit 126;
}

sub mark {
  my ($file) = @_;
  my $stat = read_file "/proc/$$/stat";
  # The start time is the 20th field after the name. `split` would touch more pages, which a fork has to copy.
  my $at = rindex $stat, ')';
  $at = 1 + index $stat, ' ', $at for 1 .. 20;
  put $file, "$$ " . substr($stat, $at, index($stat, ' ', $at) - $at) . "\n";
}

sub uptime { (split / /, read_file '/proc/uptime')[0] }

sub clock {
  syscall SYS_clock, CLOCK_MONOTONIC, my $time = pack 'qq';
  my ($seconds, $nanoseconds) = unpack 'qq', $time;
  $seconds + $nanoseconds / 1e9;
}

# The pipe gets the file's owner, so that the unit can reopen it.
sub open_stream {
  pipe my $from, my $to and open my $file, '>>', $_[0] or return;
  chown((stat $file)[4, 5], $to);
  # The unit can also read the pipe, and empty it between our select and our read.
  fcntl $from, F_SETFL, O_NONBLOCK;
  { from => $from, to => $to, file => $file, rest => '' };
}

# Copies from the pipe to the file. Returns false if not everything could be written.
sub relay {
  my ($stream) = @_;
  length $stream->{rest} or sysread($stream->{from}, $stream->{rest}, PIPE_BYTES) // 1 or delete $stream->{from};
  substr $stream->{rest}, 0, syswrite($stream->{file}, $stream->{rest}) || return, '' while length $stream->{rest};
  1;
}

sub bits_of { my $bits = ''; vec($bits, fileno $_, 1) = 1 for @_; $bits }

# Processes started by `roost exec` are not descendants of the shim, so they are found by their environment.
sub find_exec_sessions {
  my $entry = qr{\0ROOST_SANDBOX=\Q$_[0]\E(?:/up/up/up)?/work\0};
  opendir my $proc, '/proc';
  grep { /^\d+$/ && ("\0" . read_file("/proc/$_/environ")) =~ $entry } readdir $proc;
}

# Lists the unit's processes, parents first. Orphans are included, because the shim is their subreaper.
sub find_processes {
  my ($dir, $cgroup) = @_;
  return split ' ', read_file $cgroup->{members} if $cgroup->{members};
  my (%children, %seen, @found);
  opendir my $proc, '/proc';
  for my $pid (grep { /^\d+$/ } readdir $proc) {
    push @{ $children{$1} }, $pid if read_file("/proc/$pid/status") =~ /^PPid:\s*(\d+)/m;
  }
  my @next = (@{ $children{$$} || [] }, -e "$dir/entered" ? find_exec_sessions $dir : ());
  while (my $pid = shift @next) {
    next if $pid == $$ || $seen{$pid}++;
    push @found, $pid;
    push @next, @{ $children{$pid} || [] };
  }
  @found;
}

# Freezes or thaws a cgroup. Returns false if it has no freezer.
sub set_freezer {
  my ($cgroup, $is_on) = @_;
  return put $cgroup->{freezer}, $is_on ? 'FROZEN' : 'THAWED' if $cgroup->{freezer};
  $cgroup->{freeze} && put $cgroup->{freeze}, $is_on;
}

# Stops all processes of a unit. Returns those that it had to signal.
sub freeze {
  my ($dir, $cgroup, $unit) = @_;
  return if set_freezer $cgroup, 1;
  kill 'STOP', -$unit;
  my %stopped;
  for (1 .. REAP_ROUNDS_MAX) {
    my @running = grep { !$stopped{$_}++ } find_processes $dir, $cgroup or last;
    kill 'STOP', @running;
  }
  keys %stopped;
}

sub are_stopped { @_ && !grep { read_file("/proc/$_/status") !~ /^State:\s*[TtZ]/m } @_ }

# Children continue first, so that a shell with job control does not see them stopped.
sub thaw {
  my ($dir, $cgroup) = @_;
  set_freezer $cgroup, 0 or kill 'CONT', reverse find_processes $dir, $cgroup;
}

# Returns a handle that becomes readable after a delay that includes sleep, and so as soon as the machine wakes.
sub start_timer {
  my ($seconds) = @_;
  my $descriptor = syscall SYS_timerfd_create, CLOCK_BOOTTIME, 0;
  $descriptor >= 0 and open my $timer, '<&=', $descriptor or return undef;
  syscall SYS_timerfd_settime, $descriptor, 0, pack('q4', 0, 0, int $seconds, ($seconds - int $seconds) * 1e9), 0;
  $timer;
}

# The fork server, which ends with its daemon.
my $server = $$;

# Does what a daemon would: makes an ended unit's files durable, and then says so.
sub sync_unit {
  my ($dir) = @_;
  open my $file, '<', "$dir/exit" or return;
  syscall(SYS_syncfs, fileno $file) == 0 and make "$dir/synced" and syscall SYS_syncfs, fileno $file;
}

my $account;

# Runs a unit's command until it exits. Returns only if no process of the unit is left; it can then be called again.
sub supervise {
  my ($dir, $path, $limit, $grace, $cgroup, $has_pipes, $ignored, @command) = @_;
  my (%cgroup, @enter);
  for (split /\n/, $cgroup) {
    my ($what, $file) = split / /, $_, 2;
    $what eq 'enter' ? push @enter, $file : ($cgroup{$what} = $file);
  }
  $0 = "roost-shim $dir";
  $SIG{$_} = sub { } for qw(HUP INT);
  $SIG{TERM} = sub { local $!; open my $file, '>', "$dir/interrupted" };
  become_subreaper or fail_setup $dir, 'become a subreaper';
  put "$dir/usage", $account, ACCOUNT_CHARS or fail_setup $dir, "write $dir/usage" if $account;
  mark "$dir/shim" or fail_setup $dir, "write $dir/shim";
  # A link is as exclusive as a new file, and needs no inode.
  link "$dir/shim", "$dir/claim" or make "$dir/claim" or exit 1;
  my ($lease_left, $frozen_max);
  my $is_leased = sub {
    (my $until, $frozen_max) = split ' ', read_file "$dir/lease";
    ($lease_left = $until - uptime) > 0;
  };
  my %due = (lease => LEASE_POLL_S);
  my $needs_lease = -e "$dir/lease";
  # A runner's directory may have that of an earlier element.
  unlink "$dir/curfew";
  if ($needs_lease) {
    $is_leased->() or put("$dir/exit", 'unleased 0 .'), exit;
    $due{lease} = 0;
  }
  $due{limit} = $limit && $limit < LIMIT_POLL_S ? $limit : LIMIT_POLL_S;

  my %streams = map { $_ => open_stream("$dir/$_") || fail_setup($dir, "open $dir/$_") } $has_pipes ? qw(stdout stderr) : ();
  my ($from, $began) = (uptime, clock);
  $ENV{PATH} = $path;
  my $unit = fork // fail_setup $dir, 'fork';
  if (!$unit) {
    $SIG{$_} = 'DEFAULT' for qw(HUP INT TERM);
    syscall SYS_sigprocmask, SIG_UNBLOCK, $chld, 0, 8;
    $has_pipes ? open STDOUT, '>&', $streams{stdout}{to} : open STDOUT, '>>', "$dir/stdout";
    $has_pipes ? open STDERR, '>&', $streams{stderr}{to} : open STDERR, '>>', "$dir/stderr";
    put $_, '0' or fail_setup $dir, "enter the cgroup $_" for @enter;
    start_session;
    mark "$dir/group" or fail_setup $dir, "write $dir/group";
    exit 126 if -e "$dir/dead";
    $SIG{$_} = 'IGNORE' for split / /, $ignored;
    exec { $command[0] } @command;
    print STDERR "$command[0]: $!\n";
    exit($! == ENOENT ? 127 : 126);
  }

  delete $_->{to} for values %streams;
  # Until the unit has its own process group, signal the process itself.
  my $signal = sub { kill $_[0], -$unit or kill $_[0], $unit };
  my ($now, $status) = (0);
  my $end = sub {
    my ($why, $wait) = @_;
    delete $due{limit};
    if (!exists $due{kill}) { make "$dir/$why"; $signal->('TERM') }
    $due{kill} = $now + $wait if !exists $due{kill} || $now + $wait < $due{kill};
  };
  my ($timer, $frozen_at, $frozen_for, @stopped);
  my $keep_frozen = sub {
    @stopped = freeze $dir, \%cgroup, $unit unless are_stopped @stopped;
    make "$dir/frozen";
    ($frozen_at, $due{lease}) = ($now, $now + FROZEN_POLL_S);
  };
  my $try_thawing = sub {
    return ($frozen_at, $due{lease}) = ($now, $now + FROZEN_POLL_S) if -e "$dir/suspended";
    unlink "$dir/frozen";
    thaw $dir, \%cgroup;
    ($frozen_at, @stopped) = ();
    # The daemon may have suspended the unit in the meantime.
    $keep_frozen->() if -e "$dir/suspended";
  };
  my %handlers = (
    lease => sub {
      undef $timer;
      # The daemon counts the time for which the unit is also suspended.
      $frozen_for += $now - $frozen_at if defined $frozen_at && !-e "$dir/suspended";
      if (!$needs_lease || $is_leased->()) {
        return $keep_frozen->() if read_file("$dir/curfew") =~ /^(\d+)/ && $1 <= uptime;
        ($timer, $due{lease}) = ($needs_lease ? start_timer($lease_left) : undef, $now + LEASE_POLL_S);
        $try_thawing->() if defined $frozen_at || -e "$dir/frozen";
        return;
      }
      return $keep_frozen->() if -$lease_left < $frozen_max;
      delete $due{lease};
      return $end->('unleased', $grace < LEASE_GRACE_S ? $grace : LEASE_GRACE_S) if !$frozen_max;
      make "$dir/unleased";
      $due{kill} = $now;
    },
    limit => sub {
      $limit = $1 / 1000 if read_file("$dir/limit") =~ /^(\d+)/;
      my $ends = $limit + $frozen_for + (read_file("$dir/paused") || 0) / 1000;
      return $due{limit} = $now + LIMIT_POLL_S if !$limit || $now + LIMIT_POLL_S < $ends;
      return $due{limit} = $now + SUSPENDED_POLL_S if defined $frozen_at || -e "$dir/suspended";
      $now < $ends ? $due{limit} = $ends : $end->('timeout', $grace);
    },
    kill => sub {
      $signal->('KILL');
      delete @due{qw(kill lease)};
      undef $timer;
      return if !$cgroup{freezer};
      # With cgroup v1, a frozen process dies only when it is thawed.
      kill 'KILL', find_processes $dir, \%cgroup;
      set_freezer \%cgroup, 0;
    },
  );
  for my $name (keys %streams) {
    my $stream = $streams{$name};
    $handlers{$name} = sub {
      delete $due{$name};
      if (relay $stream) { $stream->{tries} = 0 }
      elsif (++$stream->{tries} < FULL_TRIES_MAX) { $due{$name} = $now + FULL_POLL_S }
      else { delete $stream->{from} }
    };
  }
  my $reap = sub { while ((my $pid = waitpid -1, WNOHANG) > 0) { $status = $? if $pid == $unit } };
  for (;;) {
    $reap->();
    last if defined $status;
    $now = clock() - $began;
    my ($next) = sort { $due{$a} <=> $due{$b} } keys %due;
    if (defined $next && $due{$next} <= $now) { $handlers{$next}->(); next }
    my $wait = defined $next ? $due{$next} - $now : undef;
    my @readable = grep { $streams{$_}{from} && !exists $due{$_} } keys %streams;
    my $ready = bits_of $child_exited, $timer // (), map { $streams{$_}{from} } @readable;
    select($ready, undef, undef, $wait) > 0 or next;
    $due{lease} = 0 if $timer && vec $ready, fileno $timer, 1;
    sysread $child_exited, my $signals, 4096 if vec $ready, fileno $child_exited, 1;
    $handlers{$_}->() for grep { vec $ready, fileno $streams{$_}{from}, 1 } @readable;
  }
  my $to = uptime;

  # See ../leftovers.ts.
  my $leftover;
  for (1 .. LEFTOVER_ROUNDS) {
    undef $leftover;
    last if $status & 127 || $status >> 8 > 128 || exists $due{kill} || waitpid(-1, WNOHANG) == -1;
    last if -e "$dir/view" || -e "$dir/quiet" || (-e "$dir/lease" && !$is_leased->());
    $reap->();
    my @names = map { read_file "/proc/$_/comm" } split ' ', read_file "/proc/$$/task/$$/children";
    ($leftover) = grep { !/^(?:LEFTOVER_AGENTS)$/ } @names or last;
    $_->{from} && relay $_ for values %streams;
    select undef, undef, undef, 0.05;
  }

  kill 'KILL', -$unit;
  for (1 .. REAP_ROUNDS_MAX) {
    $reap->();
    my $left = read_file($cgroup{members} || "/proc/$$/task/$$/children");
    my @left = (split(' ', $left), -e "$dir/entered" ? find_exec_sessions $dir : ()) or last;
    put $cgroup{freezer}, 'FROZEN' if $cgroup{freezer};
    put $cgroup{kill}, '1' if $cgroup{kill} && -e $cgroup{kill};
    kill 'KILL', @left;
    put $cgroup{freezer}, 'THAWED' if $cgroup{freezer};
    select undef, undef, undef, 0.02;
  }

  for my $stream (values %streams) {
    for (1 .. PIPE_READS_MAX) {
      $stream->{from} or last;
      select undef, undef, undef, FULL_POLL_S until relay $stream or ++$stream->{tries} >= FULL_TRIES_MAX;
    }
  }

  if (defined $leftover) {
    put "$dir/stderr", 'LEFTOVER_MESSAGE' . $leftover, -s "$dir/stderr";
    $status ||= LEFTOVER_CODE << 8;
  }

  $account = sprintf "0m%.2fs 0m%.2fs\n0m%.2fs 0m%.2fs\nuptime $from $to\n", times;
  $account .= read_file "/proc/$$/io";
  put "$dir/usage", $account;
  if (grep { length $_->{rest} } values %streams) {
    $status ||= SIGPIPE;
    put "$dir/exit", "killed signalled its node had no disk space for its output\n", -s "$dir/exit";
  }
  my $code = $status & 127 ? 128 + ($status & 127) : $status >> 8;
  my $how = 'exited';
  $how = 'oom' if $cgroup{oom} && read_file($cgroup{oom}) =~ /^oom_kill [1-9]/m;
  for ('timeout', 'unleased') { $how = $_ if -e "$dir/$_" }
  # $ignored is set if there is a wrapper, which reports death by signal N as status 128 + N.
  my $itself = $status & 127 || $ignored ? '' : ' itself';
  # The shim may outlive this unit.
  $SIG{TERM} = sub { };
  put "$dir/exit", "$how $code .$itself\n" or exit_now;
  sync_unit $dir if getppid != $server;
  waitpid(-1, WNOHANG) == -1 or exit_now;
}
