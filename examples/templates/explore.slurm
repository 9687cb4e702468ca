#!/bin/sh
#SBATCH --array=1-16 --requeue --cpus-per-task=8
# Submit this with `sbatch explore.slurm --seeds 10000000`, or `sbatch --array=1-100 explore.slurm --until 8h`.
# Each task explores one shard, and resumes if Slurm restarts it. `wavetank merge explored/*` shows the
# results, also while tasks are running. If you change the number of tasks, use a new folder.
# The first submission decides how many parts there are, so `--array=3` submits only part 3 again.
mkdir -p explored && ln -s "$SLURM_ARRAY_TASK_COUNT" explored/.parts 2> /dev/null
exec wavetank explore --output "explored/$SLURM_ARRAY_TASK_ID" --threads "$SLURM_CPUS_PER_TASK" \
    --shard "$SLURM_ARRAY_TASK_ID/$(readlink explored/.parts)" "$@"
