# Enters an isolated unit, drops privileges and executes the command. Loads nothing after chroot. Only children enter a
# PID namespace, so it forks and leaves terminal signals to the child.
#
# Arguments: the numbers of prctl(2) and setns(2), new root, working directory, user id followed by group ids, namespace
# files (one per line, the user namespace first), files for the three standard streams, command. Root, ids, namespaces
# and streams may be empty.

my ($prctl, $setns, $root, $cwd, $ids, $spaces, $in, $out, $err, @command) = @ARGV;
sub check { $_[0] or die "roost: cannot enter the unit: $_[1]: $!\n" }
# EINVAL: already in that namespace.
sub enter { check(syscall($setns, $_[0] + 0, 0) == 0 || $! == 22, "setns") }
my ($own, @spaces) = map { check(open(my $space, "<", $_), $_); $space } split /\n/, $spaces;
if ($own) {
  # NS_GET_USERNS
  enter(ioctl $spaces[0], 0xb701, 0);
  enter(fileno $_) for @spaces, $own;
  my $child = fork;
  check(defined $child, "fork");
  if ($child) {
    $SIG{$_} = "IGNORE" for "INT", "QUIT";
    # WUNTRACED: no shell is there to resume the command after Ctrl-Z, so undo TSTP.
    while (waitpid($child, 2) > 0 && (${^CHILD_ERROR_NATIVE} & 255) == 127) {
      kill "CONT", -$child if ${^CHILD_ERROR_NATIVE} >> 8 == 20;
    }
    kill $? & 127, $$ if $? & 127;
    exit $? >> 8;
  }
  # A shell fails on exit if its first foreground process group (TIOCSPGRP) is outside its PID namespace.
  if (-t STDIN) {
    $SIG{TTOU} = "IGNORE";
    setpgrp;
    ioctl STDIN, 0x5410, my $group = pack "i", $$;
  }
}
check(chroot $root, "chroot") if $root;
# PR_CAPBSET_DROP, if permitted.
syscall $prctl, 24, $_, 0, 0, 0 for 0 .. 63;
if (my ($id, @groups) = split " ", $ids) {
  ($(, $)) = ($groups[0], "$groups[0] @groups");
  ($<, $>) = ($id, $id);
  check($> == $id, "setuid");
}
check(chdir $cwd, $cwd);
check(syscall($prctl, 38, 1, 0, 0, 0) == 0, "PR_SET_NO_NEW_PRIVS");
check(syscall($prctl, 47, 4, 0, 0, 0) == 0, "PR_CAP_AMBIENT_CLEAR_ALL");
check(open(STDIN, "<", $in), $in) if $in;
check(open(STDOUT, ">", $out), $out) if $out;
check($err eq $out ? open(STDERR, ">&", STDOUT) : open(STDERR, ">", $err), $err) if $err;
$SIG{$_} = "DEFAULT" for keys %SIG;
# See ../shim/wrapper-failure.ts.
if ($ENV{ROOST_REPORTS_SETUP}) {
  my $setup;
  check(open($setup, ">&=", 3) && syswrite($setup, "1") && close($setup), "descriptor 3");
}
my %own;
for (my $index = 0; defined $ENV{"ROOST_PASSED_$index"}; $index++) {
  my ($name, $value) = split /=/, $ENV{"ROOST_PASSED_$index"}, 2;
  $own{$name} = $value;
}
%ENV = %own;
exec { $command[0] } @command;
my $status = $! == 2 ? 127 : 126;
print STDERR "roost: $command[0]: $!\n";
exit $status;
