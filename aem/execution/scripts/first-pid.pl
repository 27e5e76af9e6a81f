# Executes bubblewrap, and sets the next process id in its PID namespace before the command starts
# (../isolation/process-ids.ts). Only a process that is inside that namespace, and privileged in the user namespace that
# owns it, may do so. No process of the unit is, so a helper enters while bubblewrap waits. If the helper fails in any
# way, its end of the pipe closes and the unit starts with the usual ids.
#
# Arguments: the number of setns(2), the id's place in the range in millionths, bubblewrap and its arguments.

my ($setns, $place, $bwrap, @arguments) = @ARGV;
# Keep the pipes open across exec.
$^F = 1 << 20;
pipe(my $info, my $info_end) && pipe(my $block, my $block_end) or exec $bwrap, @arguments;
if (fork // 1) {
  close $_ for $info, $block_end;
  exec $bwrap, '--info-fd', fileno $info_end, '--block-fd', fileno $block, @arguments;
  die "roost: $bwrap: $!\n";
}
close $_ for $info_end, $block;
my ($pid) = join('', <$info>) =~ /"child-pid": *(\d+)/ or exit;
open my $namespace, '<', "/proc/$pid/ns/pid" or exit;
exit if (stat $namespace)[1] == (stat '/proc/self/ns/pid')[1];
# NS_GET_USERNS. Under root, this is the current user namespace.
syscall $setns, ioctl($namespace, 0xb701, 0) + 0, 0;
syscall($setns, fileno $namespace, 0) == 0 or exit;
# Only children enter a PID namespace.
if (fork // exit) { wait; exit }
open my $max, '<', '/proc/sys/kernel/pid_max' or exit;
open my $last, '>', '/proc/sys/kernel/ns_last_pid' or exit;
syswrite $last, 300 + int((<$max> - 1000) * $place / 1e6);
