# Runs a unit's command with input from its owner, on a pipe or a pseudo-terminal. Output goes to the unit's stdout.
#
# Input arrives on a FIFO in frames (../exec/console.ts), so that a lost client is not mistaken for the end of the input.
# The command starts once the client has connected.
#
# Arguments: the FIFO, a mode, the number of setsid(2), command. The mode is `pipe`, `terminal`, or `unclaimed` for a
# terminal that the command makes its controlling terminal itself.

sub CONNECT_WAIT_S() { 300 }
sub KILL_AFTER_S() { 5 }
# How long the command's exit can go unnoticed while another process keeps the terminal open.
sub EXIT_POLL_S() { 0.2 }
sub CHUNK_BYTES() { 65536 }
# Enough reads to empty a terminal's buffer after the command has exited.
sub DRAIN_READS_MAX() { 64 }
sub O_RDWR_NOCTTY() { 0402 }
sub O_NONBLOCK() { 04000 }
sub TIOCSCTTY() { 0x540E }
sub TIOCGPGRP() { 0x540F }
sub TIOCGSID() { 0x5429 }
sub TIOCSWINSZ() { 0x5414 }
sub TIOCGPTN() { 0x80045430 }
sub TIOCSPTLCK() { 0x40045431 }
sub ENOENT() { 2 }
sub EINTR() { 4 }
sub EIO() { 5 }
sub WNOHANG() { 1 }

my ($fifo, $mode, $setsid, @command) = @ARGV;
my @signals = qw(HUP INT QUIT ABRT USR1 USR2 ALRM TERM XCPU XFSZ VTALRM PROF);
# The unit's user must own its input in order to open /dev/stdin.
my @owner = (stat STDOUT)[4, 5];
my $frames;

sub fail { print STDERR "roost: $_[0]\n"; exit($_[1] || 126) }

sub execute { exec { $command[0] } @command; fail "$command[0]: $!", $! == ENOENT ? 127 : 126 }

sub read_bytes {
  my $bytes = '';
  while (length $bytes < $_[0]) {
    my $count = sysread $frames, $bytes, $_[0] - length $bytes, length $bytes;
    return if defined $count ? !$count : $! != EINTR;
  }
  $bytes;
}

# Returns a frame's type and payload, or nothing if the client is gone.
sub read_frame {
  my ($type, $length) = unpack 'aN', read_bytes(5) // return;
  ($type, read_bytes($length) // return);
}

sub hang_up {
  print STDERR "roost: lost the connection to `roost run`; stopping the command\n";
  kill 'HUP', @_;
}

sub run_on_pipe {
  pipe my $from, my $to or fail "pipe: $!";
  chown @owner, $from;
  # Fork twice, so that the command has no child that it does not know about.
  if (my $child = fork // fail "fork: $!") {
    waitpid $child, 0;
    exit 126 if $?;
    open STDIN, '<&', $from;
    execute;
  }
  exit if fork // fail "fork: $!";
  # This name keeps it from being reported as a leftover process.
  $0 = 'roost-console';
  close $from;
  $SIG{$_} = 'IGNORE' for @signals, 'PIPE';
  while (my ($type, $bytes) = read_frame) {
    exit if $type eq 'e';
    substr $bytes, 0, syswrite($to, $bytes) // exit, '' while $type eq 'd' && length $bytes;
  }
  hang_up 0;
  sleep KILL_AFTER_S;
  kill 'KILL', 0;
}

sub resize { ioctl $_[0], TIOCSWINSZ, my $size = pack 'S4', unpack 'nn', $_[1] }

# Starts the command in a new session. Returns the terminal's master side and the process id.
sub start_on_terminal {
  sysopen my $master, '/dev/ptmx', O_RDWR_NOCTTY | O_NONBLOCK or fail "cannot allocate a terminal: $!";
  my $number = pack 'I', 0;
  ioctl $master, $_, $number for TIOCSPTLCK, TIOCGPTN;
  sysopen my $slave, '/dev/pts/' . unpack('I', $number), O_RDWR_NOCTTY or fail "cannot open the terminal: $!";
  chown @owner, $slave;
  resize $master, (read_frame)[1];
  my $child = fork // fail "fork: $!";
  return ($master, $child) if $child;
  syscall $setsid;
  ioctl $slave, TIOCSCTTY, 0 if $mode eq 'terminal';
  open STDIN, '<&', $slave;
  open $_, '>&', $slave for \*STDOUT, \*STDERR;
  execute;
}

sub run_on_terminal {
  my ($master, $child) = start_on_terminal;
  my $groups = sub {
    my %seen;
    my @ids = map { ioctl $master, $_, my $id = pack 'i', 0; unpack 'i', $id } TIOCGPGRP, TIOCGSID;
    map { -$_ } grep { $_ > 1 && !$seen{$_}++ } $child, @ids;
  };
  $SIG{$_} = sub { kill $_[0], $groups->() } for @signals;
  $SIG{CHLD} = sub { };
  $| = 1;
  my $relay = sub { my $bytes; sysread $master, $bytes, CHUNK_BYTES and print $bytes };
  my ($typed, $is_mid_line, $kill_at) = ('');
  until (waitpid $child, WNOHANG) {
    kill 'KILL', $groups->() if $kill_at && time > $kill_at;
    vec(my $readable, fileno $master, 1) = 1;
    vec(my $writable, fileno $master, 1) = length $typed > 0;
    vec($readable, fileno $frames, 1) = !$kill_at && length $typed < CHUNK_BYTES;
    select($readable, $writable, undef, EXIT_POLL_S) > 0 or next;
    # EIO means that no process has the terminal open.
    select undef, undef, undef, EXIT_POLL_S if vec($readable, fileno $master, 1) && !$relay->() && $! == EIO;
    substr $typed, 0, syswrite($master, $typed), '' if vec $writable, fileno $master, 1;
    vec $readable, fileno $frames, 1 or next;
    my ($type, $bytes) = read_frame;
    if ($type eq 'd') { $typed .= $bytes; $is_mid_line = $bytes !~ /[\r\n]\z/ }
    elsif ($type eq 'e') { $typed .= $is_mid_line ? "\cD\cD" : "\cD" }
    elsif ($type eq 's') { resize $master, $bytes }
    else { hang_up $groups->(); $kill_at = time + KILL_AFTER_S }
  }
  my $status = $?;
  $relay->() or last for 1 .. DRAIN_READS_MAX;
  $SIG{$_} = 'DEFAULT' for @signals;
  kill $status & 127, $$;
  exit($status & 127 ? 128 + ($status & 127) : $status >> 8);
}

{
  local @SIG{qw(ALRM TERM)} = (sub { fail '`roost run` did not connect to this interactive job' }, 'DEFAULT');
  alarm CONNECT_WAIT_S;
  open $frames, '<', $fifo or fail "cannot open the input: $!";
  alarm 0;
  unlink $fifo;
}
$mode eq 'pipe' ? run_on_pipe : run_on_terminal;
