//! Names that only the prose of a README or a program in `examples/` shows.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rookery_client::media::{Attachment, KIND, Media, Phase, SizedAttachment, Status, Transfer};
use rookery_client::said::{Message, Sent, conversation_id};
use rookery_client::{Accepted, Bookmark, Change, Client, Connection, Deletion, Device, Event};
use rookery_client::{Fault, Format, Group, GroupRefused, Happened, Letter, Listed, Marks, News};
use rookery_client::{Options, Posters, Profile, Progress, Resume, Role, Rules, Timers, Update};
use rookery_client::{Why, http};

/// Compiles only if the type or module has these functions.
macro_rules! functions {
    ($owner:ident: $($name:ident)+) => { $(let _ = $owner::$name;)+ };
}

fn client() {
    functions! { Client:
        ack add_to_group ask block blocked close connect create_group create_group_link describe
        devices end_group_link erase expired group groups join_group leave_group letter
        logout_others media nodes position read receipts_with_expired reconnect remove_device
        remove_from_group renew_token send send_letter send_sized_attachment set_role signal typing
        unblock update_group watch
    }
    functions! { Connection: ask new read rules send shut step take take_duplicates }
    functions! { Rules: encode position }
    functions! { Timers: apply is_setting ttl_s }
    functions! { Deletion: of }
    functions! { Letter: text }
    functions! { Fault: here }
    functions! { http: address host_of login logout logout_others register send }
}

fn resumption(options: Options, resume: Option<Resume>, bookmark: Option<Bookmark>) {
    let keeper = Arc::new(|position: &Resume| drop((position.n, position.epoch.clone())));
    let heartbeat = Some(Duration::from_secs(60));
    let options = Options { resume, keeper: Some(keeper), heartbeat, ..options };
    let _ = Client::resume(options, bookmark, |_: &Bookmark| ());
}

fn events(event: &Event, letter: &Letter) -> bool {
    let is_named =
        matches!(event, Event::Fresh { .. } | Event::Ticks { .. } | Event::Unreadable { .. });
    is_named && letter.ttl_s.is_some()
}

async fn files(media: &Media, path: &Path, file: &Attachment) {
    functions! { Media: keep new }
    functions! { Attachment: body file_name parse }
    media.upload(path).cancel().await;
    let _ = media.download(file, Vec::new()).finish().await;
}

#[cfg(feature = "encryption")]
fn encryption() {
    use rookery_client::encryption::{Approval, BackupStatus, Encryption, Gap, GroupSize, Next};
    use rookery_client::encryption::{Notice, Readable, ReaderWarning, RecoveryCode};
    use rookery_client::encryption::{SavedMessage, SpareChange, log_in_by_code};

    functions! { Encryption:
        accept_keys answer_proof approval approve back_up backup_status begin_anew contact
        create_code devices encrypt_group finish_answers group_size has_former_keys history
        load_devices never_clear_text next next_gap next_warning open prepare readers recover
        remove_device removed_members replace_backup run_unattended send spares start submit
        take_spare_changes
    }
    let _ = |next| matches!(next, Next::Encrypted | Next::EncryptedExcept(_));
}

fn e2ee(store: &mut rookery_e2ee::Store) {
    use rookery_e2ee::{Rules, Store, entry_hash};

    functions! { Rules:
        accept_keys accepted add_spare answer_proof approval approve ask_for_silent ask_once
        begin_chain begin_encryption can_end caught_up check_published connected_at contact
        delete_old delivered delivery_starts events_lost follow_roles forget gap_after gap_reported
        group_after_absence group_of_invitation group_size has_former_keys has_only_ended_chain
        heard_at holds_answers joined keep_erasure_in keep_message known_chain lacks_invitation
        lacks_roles learn_chain learn_ended_chains learn_file learn_members_after_absence
        learn_packages learn_permissions learn_privacy learn_records learn_request learn_spares
        learn_welcome left lost_entries next_task next_task_at open open_backup placed prepare
        privacy_changed privacy_need readers recover refill refused remove_device renew_backup_key
        request_approval retire_groups saved seal seal_with searched_invitations sign_head
        skip_erasure stored_welcome take_readable take_spare_changes unlock_backup unsaved uploaded
        waits_for
    }
    functions! { Store: open run_unattended }
    let _ = store.erase(|_| ());
}
