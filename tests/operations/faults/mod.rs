//! Faults: dead nodes, damaged disks, scarce resources and wrong settings lose no data.
mod absence;
mod bit_rot;
mod cluster_sizes;
mod damaged_data;
mod edited_replicas;
mod edited_settings;
mod failover;
mod half_dead_nodes;
mod lost_disk;
mod mismatched_nodes;
mod people;
mod poison_entry;
mod presence;
mod rollback;
mod scarce_resources;
mod zones;
