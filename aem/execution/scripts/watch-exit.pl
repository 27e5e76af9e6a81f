# Runs a unit's command inside its wrapper, and records if it exits by itself with a code above 128, which the wrapper
# reports like a signal (../shim/wrapper-failure.ts). ../exit-watch.ts prepends the SYS_ number.
#
# Arguments: a shell script that reports leftover processes (may be empty), the path of /proc for it, command.

sub PR_SET_DUMPABLE() { 4 }

my ($report, $proc, @command) = @ARGV;
# Perl runs with -t, so that it takes no options from the job's environment, and would warn of every exec.
$SIG{__WARN__} = sub { };
delete $ENV{PERL_SKIP_LOCALE_INIT};
# The command may run as the same user. This keeps it from reaching the record through this process.
syscall(SYS_prctl(), PR_SET_DUMPABLE, 0, 0, 0, 0) == 0 or die "roost: cannot watch the command: $!\n";
my $child = fork // die "roost: cannot fork: $!\n";
if (!$child) {
  exec { $command[0] } @command;
  die "roost: $command[0]: $!\n";
}
open STDIN, '<', '/dev/null';
waitpid $child, 0;
exit 128 + ($? & 127) if $? & 127;
my $code = $? >> 8;
open my $setup, '>&=', 3 or exit $code;
if ($code > 128) {
  sysseek $setup, 0, 0;
  syswrite $setup, '2';
} elsif ($report) {
  close $setup;
  exec '/bin/sh', '-c', $report, 'roost-watch', $proc, $code;
}
exit $code;
