//! Configuration shared by all binaries in this package. Set `SETTING=unsafe` to select the setting
//! that the store's documentation describes as unsafe. For all other options, see
//! [`PowerLoss::command`](power_loss::PowerLoss::command).

/// Returns `true` if the store should run with its unsafe setting.
pub fn is_unsafe() -> bool {
    std::env::var("SETTING").is_ok_and(|setting| setting == "unsafe")
}
