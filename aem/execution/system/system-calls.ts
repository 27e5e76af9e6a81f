/**
 * System call numbers for the Perl scripts, from Linux's syscall_64.tbl and, for Arm and RISC-V, asm-generic/unistd.h.
 */
const NUMBERS = {
  clock_gettime: { x64: 228, arm64: 113, riscv64: 113 },
  dup3: { x64: 292, arm64: 24, riscv64: 24 },
  inotify_add_watch: { x64: 254, arm64: 27, riscv64: 27 },
  inotify_init1: { x64: 294, arm64: 26, riscv64: 26 },
  wait4: { x64: 61, arm64: 260, riscv64: 260 },
  exit_group: { x64: 231, arm64: 94, riscv64: 94 },
  prctl: { x64: 157, arm64: 167, riscv64: 167 },
  prlimit64: { x64: 302, arm64: 261, riscv64: 261 },
  rt_sigprocmask: { x64: 14, arm64: 135, riscv64: 135 },
  signalfd4: { x64: 289, arm64: 74, riscv64: 74 },
  syncfs: { x64: 306, arm64: 267, riscv64: 267 },
  timerfd_create: { x64: 283, arm64: 85, riscv64: 85 },
  timerfd_settime: { x64: 286, arm64: 86, riscv64: 86 },
  setsid: { x64: 112, arm64: 157, riscv64: 157 },
  setns: { x64: 308, arm64: 268, riscv64: 268 },
  add_key: { x64: 248, arm64: 217, riscv64: 217 },
  bind: { x64: 49, arm64: 200, riscv64: 200 },
  connect: { x64: 42, arm64: 203, riscv64: 203 },
  io_uring_setup: { x64: 425, arm64: 425, riscv64: 425 },
  ioctl: { x64: 16, arm64: 29, riscv64: 29 },
  keyctl: { x64: 250, arm64: 219, riscv64: 219 },
  listen: { x64: 50, arm64: 201, riscv64: 201 },
  pidfd_getfd: { x64: 438, arm64: 438, riscv64: 438 },
  pidfd_open: { x64: 434, arm64: 434, riscv64: 434 },
  ppoll: { x64: 271, arm64: 73, riscv64: 73 },
  process_vm_readv: { x64: 310, arm64: 270, riscv64: 270 },
  request_key: { x64: 249, arm64: 218, riscv64: 218 },
  seccomp: { x64: 317, arm64: 277, riscv64: 277 },
  sendmmsg: { x64: 307, arm64: 269, riscv64: 269 },
  sendmsg: { x64: 46, arm64: 211, riscv64: 211 },
  sendto: { x64: 44, arm64: 206, riscv64: 206 },
  utimensat: { x64: 280, arm64: 88, riscv64: 88 },
  socket: { x64: 41, arm64: 198, riscv64: 198 },
} as const satisfies Record<string, Partial<Record<NodeJS.Architecture, number>>>

/** Returns a system call's number, or undefined on an unsupported platform. */
export function systemCall(name: keyof typeof NUMBERS): number | undefined {
  const numbers: Partial<Record<NodeJS.Architecture, number>> = NUMBERS[name]
  return process.platform === 'linux' ? numbers[process.arch] : undefined
}
