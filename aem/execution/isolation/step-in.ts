import { systemCall } from '../system-calls.ts'
import { PASSED } from './environment.ts'
import type { UnitUser } from './isolator.ts'

/**
 * The last step into an isolated unit, by a process of Perl that has all that it needs in its memory and then becomes the command. It is for where none of the
 * system's programs can help:
 *
 * - *Into a container.* The user, the directory, the environment and the signals of a unit have to be set on the inside, and the root of an image has no programs that surely do
 *   that, perhaps not even a shell. So the view has those of the system as ever, and the container's root lies in it as a directory, to which the process goes (chroot(2)).
 * - *From outside*, beside a unit that runs. What bubblewrap makes without privileges belongs to another user name space than the one in which the unit is
 *   (ioctl_ns(2)): that one has to be entered first, the unit's last, and nsenter(1) knows but one.
 */

/** Where in the view the container's root is. */
export const CONTAINER_ROOT = '/container'

/**
 * Arguments: the numbers of prctl(2) and setns(2), the root or nothing, where to start, the id of the user and its group or nothing, the name spaces to enter, a line
 * each and that of users first, and the command. It loads nothing after the root has changed. A process enters the name space of process ids only with its
 * children; what is typed at a terminal is for these.
 */
const STEP_IN = `
my ($prctl, $setns, $root, $cwd, $id, $spaces, @command) = @ARGV;
sub demand { $_[0] or die "roost: the unit could not be entered: $_[1]: $!\\n" }
# EINVAL: it is the one that we are in.
sub enter { demand(syscall($setns, $_[0] + 0, 0) == 0 || $! == 22, "setns") }
my ($own, @spaces) = map { demand(open(my $space, "<", $_), $_); $space } split /\\n/, $spaces;
if ($own) {
  # NS_GET_USERNS
  enter(ioctl $spaces[0], 0xb701, 0);
  enter(fileno $_) for @spaces, $own;
  my $child = fork;
  demand(defined $child, "fork");
  if ($child) {
    $SIG{$_} = "IGNORE" for "INT", "QUIT";
    waitpid $child, 0;
    kill $? & 127, $$ if $? & 127;
    exit $? >> 8;
  }
}
demand(chroot $root, "chroot") if $root;
# PR_CAPBSET_DROP, where it may.
syscall $prctl, 24, $_, 0, 0, 0 for 0 .. 63;
if ($id) {
  ($(, $)) = ($id, "$id $id");
  ($<, $>) = ($id, $id);
  demand($> == $id, "setuid");
}
demand(chdir $cwd, $cwd);
demand(syscall($prctl, 38, 1, 0, 0, 0) == 0, "PR_SET_NO_NEW_PRIVS");
demand(syscall($prctl, 47, 4, 0, 0, 0) == 0, "PR_CAP_AMBIENT_CLEAR_ALL");
my %own;
for (my $index = 0; defined $ENV{"${PASSED}$index"}; $index++) {
  my ($name, $value) = split /=/, $ENV{"${PASSED}$index"}, 2;
  $own{$name} = $value;
}
%ENV = %own;
$SIG{$_} = "DEFAULT" for keys %SIG;
exec { $command[0] } @command;
my $status = $! == 2 ? 127 : 126;
print STDERR "roost: $command[0]: $!\\n";
exit $status;
`

export interface Step {
  readonly isContainer: boolean
  readonly cwd: string
  readonly user: UnitUser | undefined
  /** Files of name spaces that the unit has for itself, and first that of its users, where the step is made from outside. */
  readonly nameSpaces?: readonly string[]
}

/** A program and arguments, before those of a command that is to run there. It unpacks the environment, too (environment.ts). */
export function stepIn(perl: string, { isContainer, cwd, user, nameSpaces = [] }: Step): string[] {
  const numbers = [systemCall('prctl'), systemCall('setns')].map(String)
  const root = isContainer ? CONTAINER_ROOT : ''
  return [perl, '-e', STEP_IN, '--', ...numbers, root, cwd, String(user?.uid ?? ''), nameSpaces.join('\n')]
}
