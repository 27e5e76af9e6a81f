# Runs array elements one after another inside one sandbox; ../runners/runner.ts describes the protocol. It always exits
# as its last element did, so that to its shim it looks like that element.
#
# Arguments: sandbox, working directory, whether the sandbox is isolated.

sub PR_SET_DUMPABLE() { 4 }
sub PR_SET_NAME() { 15 }
sub PR_SET_CHILD_SUBREAPER() { 36 }
sub ENOENT() { 2 }
sub EINTR() { 4 }
sub SIGPIPE() { 13 }
sub SIGCHLD() { 17 }
sub SIG_BLOCK() { 0 }
sub SIG_UNBLOCK() { 1 }
sub WNOHANG() { 1 }
sub F_SETFL() { 4 }
sub O_NONBLOCK() { 04000 }
sub MSG_NOSIGNAL() { 0x4000 }
sub PIPE_BYTES() { 65536 }
sub PIPE_READS_MAX() { 17 }
# If the disk is full, a write is retried every second, this many times.
sub FULL_TRIES_MAX() { 600 }
# inotify(7): DONT_FOLLOW, ATTRIB, DELETE_SELF and MOVE_SELF, with MODIFY and CLOSE_WRITE or with CREATE and MOVED_TO.
sub FILE_EVENTS() { 0x2000c0e }
sub DIRECTORY_EVENTS() { 0x2000d84 }
sub IN_IGNORED() { 0x8000 }

my ($sandbox, $cwd, $is_isolated) = @ARGV;
my $caught;
$SIG{$_} = sub { $caught = $_[0] } for qw(HUP INT QUIT ABRT USR1 USR2 PIPE ALRM TERM XCPU XFSZ VTALRM PROF);
# Elements run as the same user. This keeps them from tracing the runner and from opening its descriptors.
syscall(SYS_prctl, PR_SET_DUMPABLE, 0, 0, 0, 0) == 0 && syscall(SYS_prctl, PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
  or die "roost: cannot set up a runner: $!\n";
syscall SYS_prctl, PR_SET_NAME, my $name = 'roost-runner', 0, 0, 0;
my @descriptors = split ' ', delete $ENV{ROOST_RUNNER};
open my $requests, '<&=', $descriptors[0] and open my $daemon, '+<&=', $descriptors[1] or die "roost: $!\n";
my $chld = pack 'Q', 1 << (SIGCHLD - 1);
syscall SYS_sigprocmask, SIG_BLOCK, $chld, 0, 8;
open my $child_exited, '<&=', syscall SYS_signalfd, -1, $chld, 8, 0 or die "roost: $!\n";
open my $stdout, '>>&', STDOUT and open my $stderr, '>>&', STDERR or die "roost: $!\n";
# See ../shim/wrapper-failure.ts.
my $setup;
if (delete $ENV{ROOST_REPORTS_SETUP}) { open $setup, '>&=', 3; syswrite $setup, '1' }

sub export { for (@_) { my ($name, $value) = split /=/, $_, 2; $ENV{$name} = $value } }
export "PWD=$cwd", delete @ENV{ grep { /^ROOST_PASSED_/ } keys %ENV };

sub reply {
  my $frame = pack 'N/a', join "\0", @_;
  substr $frame, 0, send($daemon, $frame, MSG_NOSIGNAL) // ($! == EINTR ? 0 : return), '' while length $frame;
}

# Each input is watched by its inode, which also reveals a change through a hard link.
my ($watcher, %watched);
sub watch {
  for my $name (@_) {
    $watcher && lstat(my $path = "$sandbox/$name") or next;
    my $id = syscall SYS_inotify_add_watch, fileno $watcher, $path, -d _ ? DIRECTORY_EVENTS : FILE_EVENTS;
    $id < 0 ? undef $watcher : ($watched{$id} = $name);
  }
}

sub below { length $_[0] && length $_[1] ? "$_[0]/$_[1]" : "$_[0]$_[1]" }

sub watch_tree {
  my ($name) = @_;
  watch $name;
  return unless $watcher && -d _;
  opendir my $directory, "$sandbox/$name" or return undef $watcher;
  watch_tree(below $name, $_) for grep { !/^\.\.?\z/ } readdir $directory;
}

# Returns the paths that have had events since the last call.
sub read_events {
  my ($events, %names);
  while ($watcher && sysread $watcher, $events, 4096) {
    my @fields = unpack '(l L x4 L/Z)*', $events;
    while (my ($id, $mask, $name) = splice @fields, 0, 3) {
      undef $watcher if $id < 0;
      $names{ below $watched{$id}, $name } = 1;
      delete $watched{$id} if $mask & IN_IGNORED;
    }
  }
  keys %names;
}

my ($status, $is_output_lost, $buffer) = (0);

# Copies from a pipe to a file. Returns false once the pipe is closed.
sub relay {
  my ($from, $file) = @_;
  sysread($from, $buffer, PIPE_BYTES) // return 1 or return 0;
  for (my $tries = 0; length $buffer;) {
    if (my $count = syswrite $file, $buffer) { substr $buffer, 0, $count, '' }
    elsif (++$tries < FULL_TRIES_MAX) { sleep 1 }
    else { $is_output_lost = 1; return 0 }
  }
  1;
}

# Gives an element's other processes a moment to end (../leftovers.ts). Returns a line that names one that has not.
sub await_leftovers {
  my $leftover;
  for (1 .. LEFTOVER_ROUNDS) {
    my $pid;
    1 while ($pid = waitpid -1, WNOHANG) > 0;
    return if $pid;
    my @names = map { first_line("/proc/$_/comm") } map { split } first_line("/proc/$$/task/$$/children");
    ($leftover) = grep { !/^(?:LEFTOVER_AGENTS)$/ } @names ? @names : "unknown\n" or return;
    relay @$_ for @_;
    select undef, undef, undef, 0.05;
  }
  $leftover;
}

sub first_line { open my $file, '<', $_[0] or return; readline($file) // () }

# Runs a command, sets $status and returns its `struct rusage`.
sub run {
  pipe my $out, my $out_end and pipe my $err, my $err_end or die "roost: cannot create a pipe: $!\n";
  # Whatever the child does before exec copies pages, so its streams are set up here.
  syscall SYS_dup3, fileno $out_end, 1, 0;
  syscall SYS_dup3, fileno $err_end, 2, 0;
  my $element = fork;
  if (defined $element && !$element) {
    syscall SYS_sigprocmask, SIG_UNBLOCK, $chld, 0, 8;
    if ($caught) { $SIG{$caught} = 'DEFAULT'; kill $caught, $$ }
    exec { $_[0] } @_;
    print STDERR "$_[0]: $!\n";
    exit($! == ENOENT ? 127 : 126);
  }
  syscall SYS_dup3, fileno $stdout, 1, 0;
  syscall SYS_dup3, fileno $stderr, 2, 0;
  $element or die "roost: cannot fork: $!\n";
  fcntl $_, F_SETFL, O_NONBLOCK for $out, $err;
  my @streams = ([$out, $stdout], [$err, $stderr]);
  my ($code, $usage) = (pack('l'), pack 'x144');
  # The writing ends stay open meanwhile, which saves waking up when the element closes them.
  WAIT: for (;;) {
    my $ready = '';
    vec($ready, fileno $_, 1) = 1 for $child_exited, map { $_->[0] } @streams;
    select($ready, undef, undef, undef) > 0 or next;
    @streams = grep { !vec($ready, fileno $_->[0], 1) || relay(@$_) || !close $_->[0] } @streams;
    vec $ready, fileno $child_exited, 1 or next;
    sysread $child_exited, $buffer, 4096;
    while ((my $pid = syscall SYS_wait4, -1, $code, WNOHANG, $usage) > 0) { last WAIT if $pid == $element }
  }
  my $leftover = $caught || unpack('l', $code) & 127 ? undef : await_leftovers @streams;
  close $_ for $out_end, $err_end;
  for my $stream (@streams) { for (1 .. PIPE_READS_MAX) { relay @$stream or last } }
  syswrite $stderr, 'LEFTOVER_MESSAGE' . $leftover if $leftover;
  $status = unpack('l', $code) || ($is_output_lost ? SIGPIPE : $leftover ? LEFTOVER_CODE << 8 : 0);
  $usage;
}

# Checks for what only the end of the sandbox removes: processes, and shared memory and other IPC objects.
my @ipc_tables = $is_isolated ? map { my $table; open($table, '<', "/proc/sysvipc/$_") ? $table : () } qw(shm sem msg) : ();
my $shared_memory;
opendir $shared_memory, '/dev/shm' if $is_isolated;
sub has_leftovers {
  my $pid;
  1 while ($pid = waitpid -1, WNOHANG) > 0;
  return 1 if $pid == 0;
  for (@ipc_tables) { sysseek $_, 0, 0; sysread $_, $buffer, 4096; return 1 if $buffer =~ /\n./ }
  $shared_memory && rewinddir $shared_memory && (() = readdir $shared_memory) > 2;
}

reply;
my ($number, @changed) = (1);
for (;; $number++) {
  my ($count, $bell);
  1 until defined($count = sysread $daemon, $bell, 1) || $! != EINTR;
  sysseek $requests, 0, 0;
  sysread $requests, $buffer, -s $requests;
  my ($first, $request, $last) = unpack 'N N/a N', $buffer;
  last unless $first == $number && $last == $number;
  my (undef, $variables_count, @command) = split /\0/, $request, -1;
  export splice @command, 0, $variables_count;
  if ($bell eq 'w') {
    open $watcher, '<&=', syscall SYS_inotify_init, O_NONBLOCK or undef $watcher;
    watch_tree '';
  }
  if (@changed) { read_events; watch @changed }
  my $usage = run @command;
  # A code above 128 often comes from a signal that has killed a child of the element.
  last if $caught || $is_output_lost || $status & 127 || $status >> 8 > 128 || has_leftovers;
  @changed = read_events;
  reply $status >> 8, unpack('x32 q x48 q q', $usage), $watcher ? ('watched', @changed) : ();
}
if (my $signal = $status & 127) {
  $SIG{$_} = 'DEFAULT' for keys %SIG;
  kill $signal, $$;
  exit 128 + $signal;
}
if ($setup && $status >> 8 > 128) { sysseek $setup, 0, 0; syswrite $setup, '2' }
exit $status >> 8;
