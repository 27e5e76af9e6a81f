/**
 * Numbers of system calls (arch/*\/syscall_64.tbl, and include/uapi/asm-generic/unistd.h for Arm and RISC-V), for Perl, which calls the kernel by number where
 * neither a shell nor Node.js can.
 */
const NUMBERS = {
  clock_gettime: { x64: 228, arm64: 113, riscv64: 113 },
  exit_group: { x64: 231, arm64: 94, riscv64: 94 },
  prctl: { x64: 157, arm64: 167, riscv64: 167 },
  prlimit64: { x64: 302, arm64: 261, riscv64: 261 },
  rt_sigprocmask: { x64: 14, arm64: 135, riscv64: 135 },
  signalfd4: { x64: 289, arm64: 74, riscv64: 74 },
  setsid: { x64: 112, arm64: 157, riscv64: 157 },
  setns: { x64: 308, arm64: 268, riscv64: 268 },
} as const satisfies Record<string, Partial<Record<NodeJS.Architecture, number>>>

/** Undefined where this machine is another one. */
export function systemCall(name: keyof typeof NUMBERS): number | undefined {
  const numbers: Partial<Record<NodeJS.Architecture, number>> = NUMBERS[name]
  return process.platform === 'linux' ? numbers[process.arch] : undefined
}
