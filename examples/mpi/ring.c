/*
 * Passes numbers around a ring of ranks, and saves its state on SIGUSR1. The answer depends on every message, so it is
 * right only if all ranks resume from the same step.
 *
 * Usage: ring STEPS MILLISECONDS_PER_STEP
 */
#include <inttypes.h>
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct state {
  uint64_t step, value;
};

static volatile sig_atomic_t signalled;

static void on_signal(int number) { signalled = number != 0; }

static void fail(const char *path) {
  perror(path);
  MPI_Abort(MPI_COMM_WORLD, 1);
}

static void save(const char *path, const struct state *state) {
  char draft[64];
  snprintf(draft, sizeof draft, "%s.new", path);
  FILE *file = fopen(draft, "wb");
  if (!file || fwrite(state, sizeof *state, 1, file) != 1 || fclose(file)) fail(draft);
  /* Keep the old state until every rank has written the new one. */
  MPI_Barrier(MPI_COMM_WORLD);
  if (rename(draft, path)) fail(path);

  /* Without this report, roost waits for all of `checkpoint.within`. */
  const char *report = getenv("ROOST_SAVED");
  if (report && (file = fopen(report, "a"))) {
    fputs("saved\n", file);
    fclose(file);
  }
}

int main(int argc, char **argv) {
  if (argc != 3) {
    fputs("usage: ring STEPS MILLISECONDS_PER_STEP\n", stderr);
    return 2;
  }
  int rank, size;
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &size);
  signal(SIGUSR1, on_signal);

  char path[32];
  snprintf(path, sizeof path, "state.%d", rank);
  struct state state = {0, rank + 1};
  FILE *file = fopen(path, "rb");
  if (file && (fread(&state, sizeof state, 1, file) != 1 || fclose(file))) fail(path);
  printf("rank %d starts at step %" PRIu64 "\n", rank, state.step);
  fflush(stdout);

  while (state.step < strtoull(argv[1], NULL, 10)) {
    uint64_t received;
    MPI_Sendrecv(&state.value, 1, MPI_UINT64_T, (rank + 1) % size, 0, &received, 1, MPI_UINT64_T,
                 (rank + size - 1) % size, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    state.value = state.value * 6364136223846793005u + (received >> 7) + state.step++;
    usleep(1000 * atoi(argv[2]));

    /* The signal reaches the ranks at different times. Save once all have it, with no message in flight. */
    int everywhere = signalled;
    MPI_Allreduce(MPI_IN_PLACE, &everywhere, 1, MPI_INT, MPI_LAND, MPI_COMM_WORLD);
    if (everywhere) {
      signalled = 0;
      save(path, &state);
    }
  }

  MPI_Allreduce(MPI_IN_PLACE, &state.value, 1, MPI_UINT64_T, MPI_BXOR, MPI_COMM_WORLD);
  if (rank == 0) printf("answer %" PRIu64 "\n", state.value);
  return MPI_Finalize();
}
