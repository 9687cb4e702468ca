#!/bin/sh
#SBATCH --array=1-16 --requeue --cpus-per-task=8
# The first submission decides how many parts there are, so `--array=3` submits only part 3 again.
mkdir -p explored && ln -s "$SLURM_ARRAY_TASK_COUNT" explored/.parts 2> /dev/null
exec wavetank explore --output "explored/$SLURM_ARRAY_TASK_ID" --threads "$SLURM_CPUS_PER_TASK" \
    --shard "$SLURM_ARRAY_TASK_ID/$(readlink explored/.parts)" "$@"
