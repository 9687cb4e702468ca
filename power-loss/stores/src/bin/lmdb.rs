//! Tests LMDB through `heed` with its default flags. The unsafe setting is `MDB_NOSYNC`.

use std::{path::Path, process::ExitCode};

use heed::{
    Database, Env, EnvFlags, EnvOpenOptions, Result, WithTls,
    types::{Bytes, Str},
};
use power_loss::PowerLoss;

type Values = Database<Str, Bytes>;

fn open(folder: &Path) -> Result<Env<WithTls>> {
    let mut options = EnvOpenOptions::new();
    options.map_size(16 << 20);
    // SAFETY: nothing else uses the files.
    unsafe {
        if stores::is_unsafe() {
            options.flags(EnvFlags::NO_SYNC);
        }
        options.open(folder)
    }
}

fn write(env: &mut Env<WithTls>, key: &str, value: &[u8]) -> Result<()> {
    let mut transaction = env.write_txn()?;
    let values: Values = env.create_database(&mut transaction, None)?;
    values.put(&mut transaction, key, value)?;
    transaction.commit()
}

fn read(env: &mut Env<WithTls>, key: &str) -> Result<Option<Vec<u8>>> {
    let transaction = env.read_txn()?;
    let Some(values): Option<Values> = env.open_database(&transaction, None)? else { return Ok(None) };
    Ok(values.get(&transaction, key)?.map(<[u8]>::to_vec))
}

fn main() -> ExitCode {
    PowerLoss::new(open, write, read).command()
}
